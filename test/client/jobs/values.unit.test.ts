import { randomUUID } from 'node:crypto';
import { runInNewContext } from 'node:vm';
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

class Email {
  readonly #address = 'ada@example.com';
  get address(): string {
    return this.#address;
  }
}
class WorkEmail extends Email {}
class Changes {
  declare name?: string;
}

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
  ['total: NaN is null', { total: Number.NaN }],
  ['0: -Infinity is null', [{ toJSON: () => Number.NEGATIVE_INFINITY }]],
  ['due: Invalid Date is null', { due: new Date('') }],
  ['due: Invalid Date is null', { due: runInNewContext('new Date("")') }],
  ['file: .* a Uint8Array.*base64', { file: new TextEncoder().encode('PDF') }],
  ['vector: .* a Float32Array', { vector: new Float32Array(0) }],
  ['to: .* without public fields', { to: new Email() }],
  ['to: .* without public fields', { to: new WorkEmail() }, z.any()],
  ['secret: .* without public fields', { secret: runInNewContext('new (class { #a = 1 })()') }],
  ['prices: .* a Map', { prices: new Map() }, z.object({ prices: z.record(z.string(), z.any()) })],
  ['ids: .* a Set', { ids }, z.object({ ids: z.any() }).transform((each) => [each.ids])],
  ['an Error', error, z.object({ code: z.number(), message: z.string().optional() })],
])('refuses a loss that would reach the handler: %s', async ([text, value, schema]) => {
  await expect(define('lossy', schema).serialize(value)).rejects.toMatchObject(invalid(text));
});

it('accepts values that JSON keeps, and losses that the schema drops', async () => {
  const listed = Object.assign(new Set([1]), { toJSON: () => [1] });
  const empty = [{}, Object.create(null), runInNewContext('({})'), new Changes()];
  const kept = { listed, at: new Date(), empty, url: new URL('http://a/'), b: Buffer.from('PDF') };
  expect(await define('kept').serialize(kept)).toBe(JSON.stringify(kept));
  const schema = z.object({
    cause: z.object({ code: z.number() }),
    id: z.string().default(randomUUID),
  });
  expect(
    await define('dropped', schema).serialize({
      ids,
      cause: error,
      to: new Email(),
      bytes: Uint8Array.of(1),
    }),
  ).toBe('{"ids":{},"cause":{"code":1},"to":{},"bytes":{"0":1}}');
});

it('refuses to send an SNS notification, and unwraps one that a topic delivers', async () => {
  const job = define('webhook');
  const notification = { Type: 'Notification', TopicArn: 'arn', Message: '{"kind":"bounce"}' };
  await expect(job.serialize(notification)).rejects.toMatchObject(invalid('send { notification }'));
  expect(await job.parse(await job.serialize({ notification }))).toEqual({ notification });
  expect(await job.parse(JSON.stringify(notification))).toEqual({ kind: 'bounce' });
});
