import { Pool } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { Trunkline } from '../../../src/client/index.ts';

const trunkline = new Trunkline(new Pool());
const define = (name: string, schema?: z.ZodType) =>
  trunkline.defineJob(name, { schema, handler() {} });

function watchWarnings() {
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => spy.mockRestore());
  return () => spy.mock.calls.map(([text]) => text);
}

it.for<[string, z.ZodType | undefined, unknown]>([
  ['no schema', undefined, {}],
  ['an empty object', z.object({}), {}],
  ['void', z.void(), undefined],
  ['a default', z.number().default(7), 7],
])('sends {} for no value, with %s', async ([, schema, value]) => {
  const job = define('empty', schema);
  expect(await job.serialize(undefined)).toBe('{}');
  expect(await job.parse('{}')).toEqual(value);
});

it('still refuses a missing value that the schema needs, and a {} that it rejects', async () => {
  await expect(define('a', z.object({ id: z.number() })).serialize(undefined)).rejects.toThrow(
    'id:',
  );
  await expect(define('a', z.string().optional()).serialize({})).rejects.toThrow('Invalid message');
});

it.for<[string, unknown]>([
  ['value.ids is a Set', { ids: new Set([7]) }],
  ['value.0.prices is a Map', [{ prices: new Map() }, { prices: new Map() }]],
  ['value.cause is an Error', { cause: Object.assign(new Error('a'), { code: 1 }) }],
  ['value.user.name is a promise', { user: { name: Promise.resolve('Ada') } }],
  ['value.query is a URLSearchParams', { query: new URLSearchParams('a=1') }],
  ['value is a Set', new Set()],
])('warns once that %s', async ([text, value]) => {
  const warnings = watchWarnings();
  const job = define('lossy');
  await job.serialize(value);
  await job.serialize(value);
  expect(warnings()).toEqual([expect.stringContaining(text)]);
});

it('does not warn of values that JSON keeps', async () => {
  const warnings = watchWarnings();
  const ids = Object.assign(new Set([1]), { toJSON: () => [1] });
  await define('kept').serialize({ ids, at: new Date(), empty: {}, url: new URL('http://a/') });
  expect(warnings()).toEqual([]);
});

it('advises wrapping an SNS notification, which it still unwraps', async () => {
  const warnings = watchWarnings();
  const job = define('webhook');
  const notification = { Type: 'Notification', TopicArn: 'arn', Message: '{"kind":"bounce"}' };
  await job.serialize(notification);
  expect(await job.parse(await job.serialize(notification))).toEqual({ kind: 'bounce' });
  expect(await job.parse(await job.serialize({ notification }))).toEqual({ notification });
  expect(warnings()).toEqual([expect.stringContaining('send { notification }')]);
  await expect(job.serialize({ ...notification, Message: 'plain' })).rejects.toMatchObject({
    code: 'InvalidMessageContents',
    message: expect.stringContaining('send { notification }'),
  });
});
