import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { toTrunklineError } from '../../src/core/errors/database-error.ts';
import { ReceiptHandleExpiredError, TrunklineError } from '../../src/core/errors/error.ts';
import { errorCodes, topicErrorCodes } from '../../src/sqs/error-codes.ts';
import { documentedSqlStates } from '../support/sqlstates.ts';

const allCodes: Record<string, string> = { ...errorCodes, ...topicErrorCodes };
const functions = resolve(import.meta.dirname, '../../migrations/functions');

describe('Error codes', () => {
  it('has an error code for every SQLSTATE that the functions raise', () => {
    const files = readdirSync(functions, { recursive: true, encoding: 'utf8' }).filter((file) =>
      file.endsWith('.sql'),
    );
    const raised = files.flatMap((file) =>
      [...readFileSync(join(functions, file), 'utf8').matchAll(/'(TQ\d+)'/g)].map(
        ([, sqlState]) => sqlState,
      ),
    );
    expect(raised.length).toBeGreaterThan(30);
    expect([...new Set(raised)].sort()).toEqual(Object.keys(allCodes));
  });

  it('documents the same error code for every SQLSTATE', async () => {
    const codes = Object.entries(allCodes).map(([sqlState, code]) => [
      sqlState,
      // SQS has no code for this one. The table says what a delete over HTTP gets.
      code === 'ReceiptHandleExpired' ? 'InvalidParameterValue' : code,
    ]);
    expect(Object.fromEntries(await documentedSqlStates())).toEqual(Object.fromEntries(codes));
  });
});

const raised = { code: 'TQ001', message: 'The specified queue does not exist.' };

describe('An error that a function raised', () => {
  it.each([
    ['the error of pg and postgres.js', raised],
    ['DrizzleQueryError', { message: 'Failed query', cause: raised }],
    ['QueryFailedError of TypeORM', { ...raised, driverError: raised }],
    ['the error of Prisma', { code: 'P2010', message: 'Raw query failed', meta: raised }],
    [
      'the error of Prisma on a driver adapter',
      {
        code: 'P2010',
        meta: {
          driverAdapterError: {
            cause: { originalCode: 'TQ001', originalMessage: raised.message, kind: 'postgres' },
          },
        },
      },
    ],
  ])('finds the error of a function in %s', (_name, given) => {
    const error = toTrunklineError(Object.assign(new Error(), given));
    expect(error).toBeInstanceOf(TrunklineError);
    expect(error).toMatchObject({
      code: 'QueueDoesNotExist',
      sqlState: 'TQ001',
      message: 'The specified queue does not exist.',
    });
  });

  it('has a class of its own for a stale receipt handle', () => {
    expect(toTrunklineError({ code: 'TQ008', message: 'stale' })).toBeInstanceOf(
      ReceiptHandleExpiredError,
    );
  });
});

it('leaves an error of the database itself as it is', () => {
  const deadlock = Object.assign(new Error('deadlock detected'), { code: '40P01' });
  expect(toTrunklineError(deadlock)).toBe(deadlock);
});
