import { DatabaseError } from 'pg';
import { expect, it } from 'vitest';
import { toClientError } from '../../../src/postgres/statements/sqlstate.ts';
import { invalidParameter } from '../../../src/sqs/errors.ts';

function databaseError(code: string): DatabaseError {
  return Object.assign(new DatabaseError('as PostgreSQL words it', 0, 'error'), { code });
}

it.each([
  ['42883, a function that a later version has taken away', /later version/, /schema version/],
  ['42883, a function that a restore has left out', /restored incompletely/, /whole schema/],
  ['42P01, a table that a later version has taken away', /later version/, /schema version/],
  ['42703, a column that a later version has taken away', /later version/, /schema version/],
  ['42804, a column that a later version has changed', /later version/, /schema version/],
  ['22P02, a type that a later version has changed', /later version/, /schema version/],
  ['3F000, a schema that is not there', /currently missing/, /schema trunkline/],
  ['3D000, a database that is not there', /currently missing/, /no schema/],
  ['25006, a database that has become a standby', /read-only/, /standby.*pooler/],
  ['28000, a role that may not connect', /denying access/, /password/],
  ['28P01, a password that was changed', /denying access/, /password/],
  ['55000, a database that accepts no connections', /denying access/, /accepts connections/],
  ['42501, a right that was taken away', /denying access/, /password/],
  ['53300, too many connections', /out of connections/, /pg_stat_activity/],
  ['53200, a full table of locks', /out of memory/, /max_locks_per_transaction/],
  ['53100, a full disk', /out of disk space/, /enlarge its disk/],
  ['57014, a statement that was cancelled', /timed out/, /statement_timeout/],
])(
  'answers %s as a retryable error, and keeps the details for the log',
  (what, answer, logMessage) => {
    const error = databaseError(what.slice(0, 5));
    expect(toClientError(error)).toMatchObject({
      name: 'DatabaseFault',
      errorName: 'ServiceUnavailable',
      message: expect.stringMatching(answer),
      logMessage: expect.stringMatching(logMessage),
      cause: error,
    });
  },
);

it.each(['08006', '57P01', '57P03'])('answers %s as a database that cannot be reached', (code) => {
  expect(toClientError(databaseError(code))).toMatchObject({
    errorName: 'ServiceUnavailable',
    message: expect.stringContaining('cannot be reached'),
  });
});

it.each(['40001', '40P01'])('answers %s as a conflict', (code) => {
  expect(toClientError(databaseError(code))).toMatchObject({
    errorName: 'ServiceUnavailable',
    message: expect.stringContaining('concurrent change'),
  });
});

it('answers 55P03, a lock of another transaction, without saying that the database is away', () => {
  expect(toClientError(databaseError('55P03'))).toMatchObject({
    errorName: 'ServiceUnavailable',
    message: expect.stringContaining('An open transaction'),
  });
});

it('leaves an error for the client as it is, whatever words of the client it repeats', () => {
  const error = invalidParameter('ETIMEDOUT', 'QueueName', 'It is not a name.');
  expect(toClientError(error)).toBe(error);
});
