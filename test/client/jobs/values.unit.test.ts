import { randomUUID } from 'node:crypto';
import { Pool } from 'pg';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { Trunkline } from '../../../src/client/index.ts';

const trunkline = new Trunkline(new Pool());
const define = (name: string, schema?: z.ZodType) =>
  trunkline.defineJob(name, { schema, handler() {} });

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

const error = Object.assign(new Error('Declined'), { code: 1 });
const ids = new Set([7]);
const invalid = (text: string | RegExp) => ({
  code: 'InvalidMessageContents',
  message: expect.stringMatching(text),
});

it.for<[string, unknown, z.ZodType?]>([
  ['ids: .* a Set', { ids }],
  ['0.prices: .* a Map', [{ prices: new Map() }]],
  ['cause: .* an Error', { cause: error }],
  ['user.name: .* a promise', { user: { name: Promise.resolve('Ada') } }],
  ['query: .* a URLSearchParams', { query: new URLSearchParams('a=1') }],
  ['lossy: .* a Set', new Set()],
  ['prices: .* a Map', { prices: new Map() }, z.object({ prices: z.record(z.string(), z.any()) })],
  ['ids: .* a Set', { ids }, z.object({ ids: z.any() }).transform((each) => [each.ids])],
  ['an Error', error, z.object({ code: z.number(), message: z.string().optional() })],
])('refuses a loss that would reach the handler: %s', async ([text, value, schema]) => {
  await expect(define('lossy', schema).serialize(value)).rejects.toMatchObject(invalid(text));
});

it('accepts values that JSON keeps, and losses that the schema drops', async () => {
  const listed = Object.assign(new Set([1]), { toJSON: () => [1] });
  const kept = { listed, at: new Date(), empty: {}, url: new URL('http://a/'), b: Buffer.alloc(0) };
  expect(await define('kept').serialize(kept)).toBe(JSON.stringify(kept));
  const schema = z.object({
    cause: z.object({ code: z.number() }),
    id: z.string().default(randomUUID),
  });
  expect(await define('dropped', schema).serialize({ ids, cause: error })).toBe(
    '{"ids":{},"cause":{"code":1}}',
  );
});

it('refuses to send an SNS notification, and unwraps one that a topic delivers', async () => {
  const job = define('webhook');
  const notification = { Type: 'Notification', TopicArn: 'arn', Message: '{"kind":"bounce"}' };
  await expect(job.serialize(notification)).rejects.toMatchObject(invalid('send { notification }'));
  expect(await job.parse(await job.serialize({ notification }))).toEqual({ notification });
  expect(await job.parse(JSON.stringify(notification))).toEqual({ kind: 'bounce' });
});

const id = '1234567890123456789';

it.for<[string, string, z.ZodType?]>([
  ['a number', `{"id": ${id}}`],
  ['a negative number', `["\\"", -${id}.00]`],
  ['the least of them', '9007199254740993'],
  ['an envelope', JSON.stringify({ Type: 'Notification', TopicArn: 'arn', Message: `[${id}]` })],
  ['a string', id, z.coerce.string()],
  ['a bigint', id, z.coerce.bigint()],
  ['a Set', id, z.number().transform((each) => new Set([`user-${each}`]))],
  ['a safe integer', `{"id": ${id}}`, z.object({ id: z.int() })],
])('refuses an integer that is rounded, in %s', async ([, body, schema]) => {
  await expect(define('ids', schema).parse(body)).rejects.toThrow('Send it as a string');
});

it('accepts long numbers that are exact, dropped, or written by JSON.stringify', async () => {
  const numbers = [2 ** 53, 2 ** 60, Number(id), -1.2345e25, 0.1 + 0.2, Number.MAX_VALUE];
  expect(await define('any').parse(JSON.stringify(numbers))).toEqual(numbers);
  // This is how jsonb writes 1.2345e+25.
  const body = `[1152921504606846976, 12345${'0'.repeat(21)}, "id ${id}"]`;
  expect(await define('any').parse(body)).toEqual([2 ** 60, 1.2345e25, `id ${id}`]);
  const copy = define('copy', z.object({ text: z.string(), big: z.coerce.bigint() }));
  expect(await copy.parse(`{"id": ${id}, "text": "${id}", "big": "${id}"}`)).toEqual({
    text: id,
    big: BigInt(id),
  });
});
