import * as v from 'valibot';
import { expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import {
  Consumer,
  type ConsumerOptions,
  DatabaseSource,
  defineQueue,
  defineTopic,
  Trunkline,
} from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue } from '../../support/sql-api-calls.ts';

const { pool } = useDatabase();
const trunkline = new Trunkline(pool);
const schema = z.object({ id: z.number(), cents: z.number().transform((euros) => euros * 100) });
const wait = { timeout: 30_000 };

function consume<Transaction>(options: ConsumerOptions<Transaction>): Consumer<Transaction> {
  const consumer = new Consumer({ maintenance: false, ...options });
  consumer.on('error', () => {});
  consumer.start();
  onTestFinished(async () => {
    await consumer.stop();
  });
  return consumer;
}

async function stored(queueName: string): Promise<Record<string, unknown>[]> {
  const { rows } = await pool.query(
    'select * from trunkline.queue_messages where queue_name = $1 order by body',
    [queueName],
  );
  return rows;
}

it('sends plain JSON in every way, and gives the handler the output', async () => {
  const orders = defineQueue(await createQueue(pool), { schema });
  const order = (id: number) => ({ messageBody: { id, cents: 2 } });
  await trunkline.sendMessage({ queueName: orders, ...order(1) });
  await trunkline.transaction(async (transaction) => {
    await trunkline.sendMessageBatch({ queueName: orders, entries: [order(2)] }, transaction);
    await trunkline.sendKeyedMessage(
      { queueName: orders, messageKey: 'a', ...order(3) },
      transaction,
    );
  });
  await trunkline.sendKeyedMessage({ queueName: orders, messageKey: 'b', ...order(4) });
  expect(await trunkline.cancelKeyedMessage({ queueName: orders, messageKey: 'b' })).toBe(true);
  expect((await stored(orders.name)).map(({ body }) => body)).toEqual(
    [1, 2, 3].map((id) => `{"id":${id},"cents":2}`),
  );

  await pool.query('create table billed (id integer, cents integer)');
  consume({
    source: new DatabaseSource(trunkline, orders.name),
    transactionalHandler: orders.handler(async ({ value }, transaction) => {
      await transaction.query('insert into billed values ($1, $2)', [value.id, value.cents]);
    }),
  });
  await expect
    .poll(async () => (await pool.query('select * from billed order by id')).rows, wait)
    .toEqual([1, 2, 3].map((id) => ({ id, cents: 200 })));
});

it('checks and serializes the message of a schedule', async () => {
  const orders = defineQueue(await createQueue(pool), { schema });
  const placed = defineTopic(orders.name, { schema });
  await trunkline.createTopic({ topicName: placed.name });
  await trunkline.subscribe({ topicName: placed.name, queueName: orders.name });
  const later = {
    scheduleName: 'later',
    sendAt: new Date('2100-01-01'),
    messageAttributes: { a: 1 },
  };
  await expect(
    trunkline.createSchedule({
      ...later,
      queueName: orders,
      messageBody: { id: Number.NaN, cents: 1 },
    }),
  ).rejects.toMatchObject({ code: 'InvalidMessageContents' });
  const messageBody = { id: 1, cents: 2 };
  await trunkline.createSchedule({ ...later, queueName: orders, messageBody });
  await trunkline.sendScheduleNow({ scheduleName: later.scheduleName });
  await trunkline.createSchedule({ ...later, topicName: placed, messageBody });
  await trunkline.sendScheduleNow({ scheduleName: later.scheduleName });
  const values = (await stored(orders.name)).map(({ body }) => orders.parse(String(body)));
  expect(await Promise.all(values)).toEqual(Array(2).fill({ id: 1, cents: 200 }));
});

it('sends nothing of a batch with an invalid entry, and leaves the transaction usable', async () => {
  const orders = defineQueue(await createQueue(pool), { schema });
  const entries = [1, Number.NaN].map((id) => ({ messageBody: { id, cents: 1 } }));
  await trunkline.transaction(async (transaction) => {
    await expect(
      trunkline.sendMessageBatch({ queueName: orders, entries }, transaction),
    ).rejects.toMatchObject({ code: 'InvalidMessageContents' });
  });
  expect(await stored(orders.name)).toEqual([]);
});

it.each([true, false])('handles a published value with raw delivery %s', async (isRaw) => {
  const queueName = await createQueue(pool);
  const placed = defineTopic(queueName, { schema: v.object({ text: v.string() }) });
  await trunkline.createTopic({ topicName: placed.name });
  await trunkline.subscribe({
    topicName: placed.name,
    queueName,
    attributes: { RawMessageDelivery: isRaw, FilterPolicy: { total: [{ numeric: ['>', 5] }] } },
  });
  const message = { text: '"\0\uFFFF\uD800😀' };
  await trunkline.publish({ topicName: placed, message, messageAttributes: { total: 6 } });
  const handle = vi.fn();
  consume({ source: new DatabaseSource(trunkline, queueName), handler: placed.handler(handle) });
  await expect.poll(() => handle.mock.calls[0]?.[0].value, wait).toEqual(message);
});

it.each([
  { onInvalid: undefined, receives: 3 },
  { onInvalid: 'dead-letter' as const, receives: 1 },
])(
  'dead-letters text at once, and a mismatch after $receives receive(s)',
  async ({ onInvalid, receives }) => {
    const dead = await createQueue(pool);
    const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${dead}`;
    const queueName = await createQueue(pool, {
      RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 3 },
    });
    const entries = ['text', '{"id": "7", "cents": 1}'].map((messageBody) => ({ messageBody }));
    await trunkline.sendMessageBatch({ queueName, entries });
    const handle = vi.fn();
    const handler = defineQueue(queueName, { schema, onInvalid }).handler(handle);
    consume({ source: new DatabaseSource(trunkline, queueName), handler, backoff: () => 0 });
    await expect.poll(() => stored(dead), wait).toHaveLength(2);
    expect(await stored(dead)).toEqual(
      expect.arrayContaining(
        [/not JSON/, /: id: .*number/].map((reason, index) =>
          expect.objectContaining({
            receive_count: index === 0 ? 1 : receives,
            last_error: expect.stringMatching(reason),
          }),
        ),
      ),
    );
    expect(handle).not.toHaveBeenCalled();
  },
);

it('fails only the message when an asynchronous refinement of Zod rejects', async () => {
  const refined = defineQueue('any', {
    schema: z.number().refine(() => Promise.reject(new Error('down'))),
  });
  // An unhandled rejection would fail the run.
  await expect(refined.parse('1')).rejects.toThrow('down');
});

it('leaves an invalid body in a queue without a dead-letter queue, with the reason', async () => {
  const queueName = await createQueue(pool);
  await trunkline.sendMessage({ queueName, messageBody: 'text' });
  const handler = defineQueue(queueName, { schema }).handler(vi.fn());
  consume({ source: new DatabaseSource(trunkline, queueName), handler });
  await expect
    .poll(() => stored(queueName), wait)
    .toMatchObject([{ body: 'text', last_error: expect.stringContaining('not JSON') }]);
});

it('takes plain strings and numbers as attributes', async () => {
  const queueName = await createQueue(pool);
  const full = { dataType: 'String.label', stringValue: 'b' };
  const message = {
    queueName,
    messageBody: 'a',
    messageAttributes: { text: '7', number: 1.5, full },
  };
  await trunkline.sendMessage(message);
  await trunkline.sendKeyedMessage({ ...message, messageKey: 'key' });
  const received = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 2 });
  expect(received.map(({ messageAttributes }) => messageAttributes)).toEqual(
    Array(2).fill({
      text: { dataType: 'String', stringValue: '7' },
      number: { dataType: 'Number', stringValue: '1.5' },
      full,
    }),
  );
  await expect(
    trunkline.sendMessage({ ...message, messageAttributes: { number: Number.NaN } }),
  ).rejects.toMatchObject({ code: 'InvalidParameterValue' });
});
