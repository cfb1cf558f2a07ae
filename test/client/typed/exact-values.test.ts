import { randomUUID } from 'node:crypto';
import { expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { type AnyJob, Trunkline, Worker } from '../../../src/client/index.ts';
import { applyQueues } from '../../../src/entries/migrate/index.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue } from '../../support/sql-api-calls.ts';

const { pool, url } = useDatabase();
const trunkline = new Trunkline(pool);
const wait = { timeout: 30_000 };
const id = 1970668568577519617n;
const size = 2 ** 60;

function work(job: AnyJob): void {
  const worker = new Worker([job]);
  worker.on('error', () => {});
  worker.start();
  onTestFinished(async () => void (await worker.stop()));
}

it('gives the handler, onFailed and list an ID from SQL, and a number that jsonb has rewritten', async () => {
  const seen: unknown[] = [];
  const job = trunkline.defineJob(randomUUID(), {
    schema: z.object({ id: z.bigint(), size: z.number() }),
    attempts: 1,
    handler({ value }) {
      seen.push(value);
      throw new Error('Declined');
    },
    onFailed: ({ value }) => void seen.push(value),
  });
  await applyQueues(url, { jobs: [job] });
  const body = `{"id": ${id}, "size": ${size.toExponential()}}`;
  await pool.query('select trunkline.send($1, $2::jsonb)', [job.name, body]);
  work(job);
  await vi.waitFor(() => expect(seen).toEqual(Array(2).fill({ id, size })), wait);
  const [failed] = await Array.fromAsync(job.list({ phase: 'dead_lettered' }));
  expect(failed?.value).toEqual({ id, size });
});

it('keeps the numbers and the exact integers of progress and of a result', async () => {
  const finish = Promise.withResolvers<void>();
  const report = { size, id: Object(JSON).rawJSON(`${id}`) };
  const job = trunkline
    .declareJob(randomUUID(), { result: z.unknown(), progress: z.unknown() })
    .withHandler({
      async handler(_message, { progress }) {
        progress(report);
        await finish.promise;
        return report;
      },
    });
  await applyQueues(url, { jobs: [job] });
  const messageId = await job.send(undefined);
  work(job);
  await expect.poll(async () => (await job.status(messageId)).progress, wait).toEqual({ size, id });
  finish.resolve();
  expect(await job.wait(messageId)).toEqual({ size, id });
  expect((await job.status(messageId)).result).toEqual({ size, id });
});

/** Each sends a body that is no string to a queue, which has a topic of the same name. */
const untyped: Record<string, (name: string, messageBody: never) => Promise<unknown>> = {
  sendMessage: (queueName, messageBody) => trunkline.sendMessage({ queueName, messageBody }),
  sendKeyedMessage: (queueName, messageBody) =>
    trunkline.sendKeyedMessage({ queueName, messageKey: 'a', messageBody }),
  publish: (topicName, message) => trunkline.publish({ topicName, message }),
  async createSchedule(queueName, messageBody) {
    const scheduleName = queueName;
    await trunkline.createSchedule({ scheduleName, queueName, cron: '@yearly', messageBody });
    await trunkline.sendScheduleNow({ scheduleName });
  },
  async applyQueues(queueName, messageBody) {
    const schedules = { [queueName]: { queueName, cron: '@yearly', messageBody } };
    await applyQueues(url, { schedules });
    await trunkline.sendScheduleNow({ scheduleName: queueName });
  },
};

it.for(Object.entries(untyped))('writes an untyped body of %s like a value', async ([, send]) => {
  const queueName = await createQueue(pool);
  await trunkline.createTopic({ topicName: queueName });
  const attributes = { RawMessageDelivery: true };
  await trunkline.subscribe({ topicName: queueName, queueName, attributes });
  await expect(send(queueName, { total: Number.NaN } as never)).rejects.toThrow(
    'total: NaN is null',
  );
  await expect(send(queueName, [Uint8Array.of(1)] as never)).rejects.toThrow('base64');
  await send(queueName, { size, text: '\uFFFF' } as never);
  const received = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 });
  expect(received.map(({ body }) => body)).toEqual([
    '{"size":1.152921504606847e+18,"text":"\\uffff"}',
  ]);
});

it('refuses NaN as a whole untyped body', async () => {
  const messageBody = Number.NaN as never;
  await expect(trunkline.sendMessage({ queueName: 'a', messageBody })).rejects.toMatchObject({
    code: 'InvalidMessageContents',
  });
});

it('sends a row whose values are empty', async () => {
  const { rows } = await pool.query(
    `select interval '0' as wait, array[interval '0'] as waits, bytea '' as file, jsonb '{}' as details`,
  );
  expect(await trunkline.declareJob('row').serialize(rows[0])).toBe(JSON.stringify(rows[0]));
});
