import { type } from 'arktype';
import * as fc from 'fast-check';
import { Pool } from 'pg';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import * as v from 'valibot';
import { expect, it, vi } from 'vitest';
import { z } from 'zod';
import { type StandardSchema, Trunkline } from '../../../src/client/index.ts';

const trunkline = new Trunkline(new Pool());
const define = (schema?: StandardSchema) => trunkline.defineJob('ids', { schema, handler() {} });

/** A number has neither its value nor its digits. */
const id = '1234567890123456789';
/** A number has this value, but prints other digits. */
const sameValue = '1970668568577519616';
/** A number prints these digits, but has another value. */
const sameDigits = '1970670598291982000';
const advice = 'Send it as a string, such as id::text in SQL';

it.for([id, sameValue, sameDigits, `-${id}`, '9007199254740992', '9'.repeat(400)])(
  'gives a schema %s exactly',
  async (digits) => {
    for (const schema of [z.bigint(), z.coerce.bigint(), z.unknown(), v.bigint(), type('bigint')]) {
      expect(await define(schema).parse(digits)).toBe(BigInt(digits));
    }
    expect(await define(z.coerce.string()).parse(`${digits}.00`)).toBe(digits);
  },
);

it.for<[string, StandardSchema]>([
  ['Zod', z.object({ id: z.bigint(), sizes: z.array(z.number()) })],
  ['Valibot', v.object({ id: v.bigint(), sizes: v.array(v.number()) })],
  ['ArkType', type({ id: 'bigint', sizes: 'number[]' })],
  ['a union', z.object({ id: z.bigint(), sizes: z.union([z.string(), z.array(z.number())]) })],
])('turns only the integers that %s refuses into numbers', async ([, schema]) => {
  const body = (size: string) => `{"id": ${sameDigits}, "sizes": [1, ${size}]}`;
  expect(await define(schema).parse(body(sameDigits))).toEqual({
    id: BigInt(sameDigits),
    sizes: [1, Number(sameDigits)],
  });
  await expect(define(schema).parse(body(id))).rejects.toThrow(
    /sizes\.1: The integer is too large/,
  );
});

const numbers = Type.Array(Type.Number());
/** TypeBox needs an adapter, which may leave out the paths. */
const fromTypeBox: StandardSchema = {
  '~standard': {
    version: 1,
    validate: (value) =>
      Value.Check(numbers, value)
        ? { value }
        : { issues: Value.Errors(numbers, value).map(({ message }) => ({ message })) },
  },
};

it.for<[string, StandardSchema | undefined]>([
  ['no schema', undefined],
  ['z.number', z.array(z.number())],
  ['z.coerce.number', z.array(z.coerce.number())],
  ['z.json', z.json()],
  ['TypeBox', fromTypeBox],
  ['a schema that stops early', v.config(v.array(v.number()), { abortEarly: true })],
  ['a schema that computes', z.array(z.any().transform((each) => each * 1))],
])('gives %s a number only if that prints the same digits', async ([, schema]) => {
  const job = define(schema);
  // 2.0.0 writes the first two like this, and jsonb writes 1.2345e+25 like the third.
  const printable = [sameDigits, String(-(2 ** 60)), `12345${'0'.repeat(21)}`];
  expect(await job.parse(`[${printable}]`)).toEqual(printable.map(Number));
  for (const digits of [id, sameValue, `-${id}.00`, '9007199254740993', '9999999999999999']) {
    await expect(job.parse(`[${sameDigits}, ${digits}]`)).rejects.toThrow(advice);
  }
});

it('refuses a bigint that a schema would make from a number with another value', async () => {
  const schema = z.union([z.string(), z.tuple([z.coerce.bigint(), z.number()])]);
  await expect(define(schema).parse(`[${sameDigits}, ${sameDigits}]`)).rejects.toThrow(advice);
});

it.for<[string, z.ZodType, string]>([
  ['a number', z.coerce.number(), id],
  ['a string', z.coerce.number().transform(String), id],
  ['a bigint', z.number().transform(BigInt), sameDigits],
])('refuses an integer that a schema rounds to %s, and renames', async ([, member, digits]) => {
  const schema = z.object({ user_id: member }).transform(({ user_id }) => ({ userId: user_id }));
  await expect(define(schema).parse(`{"user_id": ${digits}}`)).rejects.toThrow(advice);
});

it('tells a rounded integer from its exact neighbor', async () => {
  const body = '{"size": 9007199254740992, "id": 9007199254740993}';
  const sizes = z.object({ size: z.number() });
  expect(await define(sizes).parse(body)).toEqual({ size: 2 ** 53 });
  await expect(define(sizes.extend({ id: z.coerce.number() })).parse(body)).rejects.toThrow(advice);
});

it('accepts integers that the schema drops, next to those that it wants as numbers', async () => {
  const tweets = define(z.array(z.object({ text: z.string(), size: z.number() })));
  const ids = [sameValue, '1970668568577519617'];
  const body = `[${ids.map((each) => `{"id": ${each}, "text": "${each}", "size": ${sameDigits}}`)}]`;
  expect(await tweets.parse(body)).toEqual(ids.map((text) => ({ text, size: Number(sameDigits) })));
});

it('reports other issues and errors as they are', async () => {
  const job = define(z.object({ id: z.bigint(), size: z.number(), name: z.string() }));
  await expect(job.parse(`{"id": ${sameDigits}, "size": ${sameDigits}}`)).rejects.toThrow(
    /job? ?ids: name: [^;]*$|queue ids: name: [^;]*$/,
  );
  const short = z.array(z.bigint()).refine(() => false, { path: ['length'], error: 'Short' });
  await expect(define(short).parse(`[${id}]`)).rejects.toThrow('ids: length: Short');
  const outage = new Error('outage');
  const failing = define(z.unknown().refine(() => Promise.reject(outage)));
  await expect(failing.parse(sameDigits)).rejects.toBe(outage);
});

it('finds them in an envelope and under any key, but not in strings or fractions', async () => {
  const job = define(z.unknown());
  const Message = `["\\" ${id}", "\\\\", ${id}, ${id}.5, 0.${id}, ${id}e0, 9007199254740991]`;
  expect(await job.parse(JSON.stringify({ Type: 'Notification', TopicArn: '', Message }))).toEqual(
    JSON.parse(Message).with(2, BigInt(id)),
  );
  const value = await job.parse(`{"__proto__": ${id}, "a": ${id}, "a": "1"}`);
  expect(Object.entries(Object(value))).toEqual([
    ['__proto__', BigInt(id)],
    ['a', '1'],
  ]);
});

it('writes a large number with an exponent, and raw JSON as it is', async () => {
  const raw = Object(JSON).rawJSON(sameDigits);
  expect(await define(z.unknown()).serialize([2 ** 53 - 1, -(2 ** 60), `${-(2 ** 60)}`, raw])).toBe(
    `[9007199254740991,-1.152921504606847e+18,"-1152921504606847000",${sameDigits}]`,
  );
});

it('returns every finite number as that number, and every 64-bit ID with its digits', async () => {
  const [plain, anything, text] = [define(), define(z.unknown()), define(z.coerce.string())];
  const large = fc.bigInt(2n ** 53n, 2n ** 64n);
  const finite = fc.oneof(fc.double({ noNaN: true, noDefaultInfinity: true }), large.map(Number));
  await fc.assert(
    fc.asyncProperty(finite, large, async (number, integer) => {
      expect(await anything.parse(await anything.serialize(number))).toBe(number + 0);
      expect(await plain.parse(JSON.stringify(number))).toBe(number + 0);
      expect(await text.parse(`${integer}`)).toBe(`${integer}`);
    }),
  );
});

it('handles nesting that is deeper than the stack', async () => {
  const nested = (json: string) => `${'['.repeat(50_000)}${json}${']'.repeat(50_000)}`;
  const job = define();
  expect(await job.serialize(await job.parse(nested(sameDigits)))).toBe(
    nested('1.970670598291982e+18'),
  );
  await expect(job.parse(nested(id))).rejects.toThrow(advice);
});

it('validates once unless the schema refuses a large integer', async () => {
  const validate = vi.fn((value: unknown) => ({ value }));
  const job = define({ '~standard': { version: 1, validate } });
  await job.parse(`[1700000000000000, "${id}"]`);
  await job.parse(`[${id}, ${sameDigits}]`);
  expect(validate).toHaveBeenCalledTimes(2);
});
