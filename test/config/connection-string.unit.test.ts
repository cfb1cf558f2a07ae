import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  connectionStringProblem,
  parseConnectionString,
  withDefaultParameter,
} from '../../src/config/connection-string.ts';
import { targetsOf } from '../../src/postgres/connections/connection-targets.ts';
import { describePlace } from '../../src/postgres/statements/database-fault.ts';

it.each([
  ['postgresql://', {}],
  ['postgres://u:100%@h', { user: 'u', password: '100%', host: 'h' }],
  ['postgres://u:a#b?c@d:e@h', { user: 'u', password: 'a#b?c@d:e', host: 'h' }],
  ['postgres://h?user=a@b', { user: 'a@b', host: 'h' }],
  ['postgres://%2Frun%2Fpg/a%2Fb', { host: '/run/pg', dbname: 'a/b' }],
  ['postgres://[::1]:1,b,c:3/x?dbname=y', { host: '::1,b,c', port: '1,,3', dbname: 'y' }],
  [String.raw`host = h password='a \'b' user=c\ d`, { host: 'h', password: "a 'b", user: 'c d' }],
  ['/run/pg app', { host: '/run/pg', dbname: 'app' }],
  ['socket:/run/pg?db=app', { host: '/run/pg', dbname: 'app', db: 'app' }],
])('parses %s', (text, parameters) => {
  expect(parseConnectionString(text)).toEqual(parameters);
});

it.each([
  ['postgres://u:secret%ff@h', '%25'],
  ['postgres://u:secret/x@h/app', '%2F'],
  ['postgres://h:70000', 'port'],
  ['postgres://h?sslmode=secret', 'sslmode must be one of'],
  ['postgres://h?gssencmode=require', 'gssencmode'],
  ['service=secret', 'service is not supported'],
  ["host=h password='secret", 'must be a URL'],
  ['mysql://u:secret@h', 'must be a URL'],
])('explains what is wrong with %s without quoting it', (text, problem) => {
  expect(connectionStringProblem(text)).toContain(problem);
  expect(connectionStringProblem(text)).not.toContain('secret');
});

it('reads back any value that it added, and keeps it out of messages', async () => {
  const texts = fc.constantFrom('postgres://h/d', 'postgres://u@/d?host=h', 'host=h dbname=d');
  await fc.assert(
    fc.property(texts, fc.string({ minLength: 1 }), (text, password) => {
      const extended = withDefaultParameter(text, 'password', password);
      expect(parseConnectionString(extended)).toEqual({ ...parseConnectionString(text), password });
      expect(describePlace(extended)).toBe('h/d');
    }),
    { seed: 1 },
  );
});

it('tries TLS first without sslmode, except on this machine', () => {
  const targets = targetsOf({ host: 'db.example.com,127.0.0.1,/run/pg' });
  expect(targets.map(({ transports }) => transports.map(Boolean))).toEqual([
    [true, false],
    [false, true],
    [false],
  ]);
});
