import { type } from 'arktype';
import type { Pool, PoolClient } from 'pg';
import * as v from 'valibot';
import { describe, expect, expectTypeOf, it } from 'vitest';
import { z } from 'zod';
import {
  Consumer,
  DatabaseSource,
  DeadLetterError,
  defineQueue,
  defineTopic,
  type HandlerContext,
  type Trunkline,
} from '../../../src/client/index.ts';

const fromZod = defineQueue('orders', {
  schema: z.object({ items: z.array(z.string().transform(Number)) }),
});
const fromValibot = defineQueue('orders', {
  schema: v.object({ items: v.array(v.pipe(v.string(), v.transform(Number))) }),
});
const fromArkType = defineQueue('orders', { schema: type({ items: 'string.numeric.parse[]' }) });

describe.each(Object.entries({ fromZod, fromValibot, fromArkType }))('%s', (_name, orders) => {
  it('sends the input and parses it to the output', async () => {
    const body = await orders.serialize({ items: ['7'] });
    expect([body, await orders.parse(body)]).toEqual(['{"items":["7"]}', { items: [7] }]);
  });

  it('names the path of an issue', async () => {
    const error = await orders.parse('{"items": ["1", 2]}').catch((thrown) => thrown);
    expect(error).toBeInstanceOf(DeadLetterError);
    expect(error.message).toMatch(/^Invalid message for the queue orders: items\.1: .*string/);
  });
});

it('shortens a long list of issues', async () => {
  const body = JSON.stringify({ items: Array(100).fill(0) });
  await expect(fromZod.parse(body)).rejects.toThrow(/items\.4: [^;]*; and 95 more$/);
});

it('awaits a validator, and lets its own failure cause a retry', async () => {
  const outage = new Error('outage');
  const exists = async (id: number) => (id === 0 ? await Promise.reject(outage) : id === 1);
  const ids = defineQueue('ids', { schema: v.pipeAsync(v.number(), v.checkAsync(exists)) });
  expect(await ids.parse('1')).toBe(1);
  await expect(ids.parse('2')).rejects.toBeInstanceOf(DeadLetterError);
  await expect(ids.parse('0')).rejects.toBe(outage);
});

it('validates a send as the handler will see it', async () => {
  const date = new Date(0);
  const invalid = { name: 'TrunklineError', code: 'InvalidMessageContents' };
  await expect(defineQueue('a', { schema: z.date() }).serialize(date)).rejects.toMatchObject(
    invalid,
  );
  const coerced = defineQueue('a', { schema: z.coerce.date() });
  expect(await coerced.parse(await coerced.serialize(date))).toEqual(date);
  const anything = defineQueue('a', { schema: z.unknown() });
  await expect(anything.serialize(1n)).rejects.toMatchObject(invalid);
  await expect(anything.serialize(undefined)).rejects.toMatchObject(invalid);
  expect(await anything.parse('null')).toBe(null);
  expect(await anything.parse('{"Message": "1"}')).toEqual({ Message: '1' });
});

const unlimited = z
  .number()
  .nullable()
  .transform((limit) => limit ?? Number.POSITIVE_INFINITY);

it.each<[string, z.ZodType, unknown]>([
  ['due: Invalid Date', z.object({ due: z.coerce.date() }), { due: new Date('31/12/2026') }],
  [
    '1.total: NaN',
    z.array(z.object({ total: z.coerce.number() })),
    [{ total: 1 }, { total: Number.NaN }],
  ],
  ['a: Infinity', z.coerce.number(), Number.POSITIVE_INFINITY],
  [
    'a: due: Invalid Date',
    z.object({ due: z.coerce.date() }).transform(({ due }) => ({ at: due })),
    { due: new Date('31/12/2026') },
  ],
  [
    'a: due: Invalid Date',
    z.object({ due: z.coerce.date() }).transform(({ due }) => ({ at: due.toDateString() })),
    { due: new Date('31/12/2026') },
  ],
  ['a: -Infinity', unlimited, Number.NEGATIVE_INFINITY],
  ['a: Infinity', unlimited, Number.POSITIVE_INFINITY],
  ['a: NaN', z.coerce.number().max(10), Number.NaN],
  ['a: NaN', z.number().nullable(), Number.NaN],
])('refuses a value that JSON writes as null (%s)', async (reason, schema, value) => {
  await expect(defineQueue('a', { schema }).serialize(value)).rejects.toMatchObject({
    code: 'InvalidMessageContents',
    message: expect.stringContaining(reason),
  });
});

it('sends a null that was given, and a NaN that the schema drops', async () => {
  const schema = z.object({ given: z.coerce.number() });
  const value = { given: null, dropped: [Number.NaN] };
  expect(await defineQueue('a', { schema }).serialize(value)).toBe(
    '{"given":null,"dropped":[null]}',
  );
});

it('rejects what is not a Standard Schema', () => {
  expect(() => defineQueue('a', z.string() as never)).toThrow('needs a name and { schema }');
});

/** Checked by the compiler, and never called. */
async function types(trunkline: Trunkline<Pool>): Promise<void> {
  expectTypeOf(fromValibot).toEqualTypeOf(fromZod);
  expectTypeOf(fromArkType).toEqualTypeOf(fromZod);
  const orders = fromZod;
  const placed = defineTopic('placed', { schema: z.object({ id: z.number() }) });
  const messageBody = { items: ['1'] };
  await trunkline.sendMessage({ queueName: orders, messageBody, messageAttributes: { a: 1 } });
  await trunkline.publishBatch({ topicName: placed, entries: [{ message: { id: 1 } }] });
  // @ts-expect-error A send takes the input.
  await trunkline.sendMessage({ queueName: orders, messageBody: { items: [1] } });
  // @ts-expect-error A definition takes no serialized body.
  await trunkline.sendMessageBatch({ queueName: orders, entries: [{ messageBody: '{}' }] });
  // @ts-expect-error A name takes only a string.
  await trunkline.sendMessage({ queueName: 'orders', messageBody });
  // @ts-expect-error A keyed send takes the input.
  await trunkline.sendKeyedMessage({ queueName: orders, messageKey: 'a', messageBody: 1 });
  // @ts-expect-error A topic is not a queue.
  await trunkline.sendMessage({ queueName: placed, messageBody: { id: 1 } });
  // @ts-expect-error A publish takes the input.
  await trunkline.publish({ topicName: placed, message: { id: '1' } });
  const nightly = { scheduleName: 'nightly', cron: '0 3 * * *' };
  await trunkline.createSchedule({ ...nightly, queueName: orders, messageBody });
  await trunkline.createSchedule({ ...nightly, topicName: placed, messageBody: { id: 1 } });
  // @ts-expect-error A schedule takes the input.
  await trunkline.createSchedule({ ...nightly, topicName: placed, messageBody: '{}' });
  // @ts-expect-error Unknown fields are still caught.
  await trunkline.sendMessage({ queueName: 'orders', messageBody: 'a', delay: 1 });

  const source = new DatabaseSource(trunkline, orders.name);
  new Consumer({
    source,
    handler: orders.handler(async ({ value }, context) => {
      expectTypeOf(value).toEqualTypeOf<{ items: number[] }>();
      expectTypeOf(context).toEqualTypeOf<HandlerContext>();
    }),
  });
  new Consumer({
    source,
    transactionalHandler: placed.handler(async ({ value }, transaction, context) => {
      expectTypeOf(value).toEqualTypeOf<{ id: number }>();
      expectTypeOf(transaction).toEqualTypeOf<PoolClient>();
      expectTypeOf(context).toEqualTypeOf<HandlerContext>();
    }),
  });
}
expectTypeOf(types).toBeFunction();
