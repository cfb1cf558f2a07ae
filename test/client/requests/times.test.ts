/// <reference lib="esnext.temporal" />
import { randomUUID } from 'node:crypto';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { defineQueue, type Time, Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';

const { pool } = useDatabase();

const dayMs = 86_400_000;
const tomorrowMs = (Math.floor(Date.now() / dayMs) + 2) * dayMs;

async function setUp() {
  const trunkline = new Trunkline(pool);
  const name = randomUUID();
  await trunkline.createQueue({ queueName: name });
  const schedule = { scheduleName: name, queueName: name, messageBody: '1' };
  await trunkline.createSchedule({ ...schedule, cron: '@daily' });
  const job = trunkline.defineJob(name, { handler() {} });
  const typed = { queueName: defineQueue(name, { schema: z.number() }), messageBody: 1 };

  /** Returns the midnight at which the message is due. A delay is rounded up to whole seconds. */
  async function dueMs(sent: Promise<unknown>): Promise<number> {
    await sent;
    const [message] = await Array.fromAsync(trunkline.searchMessages({ queueName: name }));
    return Math.floor(Number(message?.visibleAt) / dayMs) * dayMs;
  }
  return { trunkline, name, schedule, job, typed, dueMs };
}

type Use = (time: Time, context: Awaited<ReturnType<typeof setUp>>) => Promise<number>;

/** Each passes a time, and returns the one that took effect. */
const uses: Record<string, Use> = {
  sendMessage: (sendAt, { trunkline, name, dueMs }) =>
    dueMs(trunkline.sendMessage({ queueName: name, messageBody: 'a', sendAt })),
  'a typed sendMessageBatch': (sendAt, { trunkline, typed: { queueName }, dueMs }) =>
    dueMs(trunkline.sendMessageBatch({ queueName, entries: [{ messageBody: 1, sendAt }] })),
  'a typed sendKeyedMessage': (sendAt, { trunkline, typed, dueMs }) =>
    dueMs(trunkline.sendKeyedMessage({ ...typed, messageKey: 'a', sendAt })),
  "a job's send": (sendAt, { job, dueMs }) => dueMs(job.send(1, { sendAt })),
  "a job's send with a key": (sendAt, { job, dueMs }) => dueMs(job.send(1, { key: 'a', sendAt })),
  "a job's sendBatch": (sendAt, { job, dueMs }) => dueMs(job.sendBatch([1], { sendAt })),
  "a job's sendEach": (sendAt, { job, dueMs }) => dueMs(job.sendEach([{ key: 'a', sendAt }])),
  'a typed createSchedule': (sendAt, { trunkline, schedule, typed }) =>
    trunkline.createSchedule({ ...schedule, ...typed, sendAt }).then(Number),
  'updateSchedule with a priority': (sendAt, { trunkline, name }) =>
    trunkline.updateSchedule({ scheduleName: name, priority: 1, sendAt }).then(Number),
  cronTimes: (after, { trunkline }) =>
    trunkline.cronTimes({ cron: '@daily', after }).then(([next]) => Number(next) - dayMs),
};

const forms: Record<string, (ms: number) => Time> = {
  'an instant': (ms) => Temporal.Instant.fromEpochMilliseconds(ms),
  'a zoned time': (ms) =>
    Temporal.Instant.fromEpochMilliseconds(ms).toZonedDateTimeISO('Asia/Tokyo'),
  'a Date of another realm': (ms) => runInNewContext(`new Date(${ms})`),
};

describe.each(Object.entries(uses))('%s', (_name, use) => {
  it.each(Object.entries(forms))('takes %s', async (_form, timeAt) => {
    expect(await use(timeAt(tomorrowMs), await setUp())).toBe(tomorrowMs);
  });

  it('reads a Date during the call', async () => {
    const date = new Date(tomorrowMs);
    const used = use(date, await setUp());
    date.setTime(tomorrowMs + dayMs);
    expect(await used).toBe(tomorrowMs);
  });

  it('refuses a time without a zone', async () => {
    // @ts-expect-error: the compiler refuses it too.
    await expect(use(Temporal.Now.plainDateTimeISO(), await setUp())).rejects.toThrow(
      /(sendAt|after) must be a valid Date, Temporal.Instant or Temporal.ZonedDateTime/,
    );
  });
});

it.each(Object.entries(forms))('searches since and until %s', async (_form, timeAt) => {
  const { trunkline, name: queueName } = await setUp();
  await trunkline.sendMessage({ queueName, messageBody: 'a' });
  const [past, future] = [timeAt(0), timeAt(tomorrowMs)];
  const counts = [{ since: past, until: future }, { since: future }, { until: past }].map(
    async (filter) =>
      (await Array.fromAsync(trunkline.searchMessages({ queueName, filter }))).length,
  );
  expect(await Promise.all(counts)).toEqual([1, 0, 0]);
});

it('reads the Date of a filter before the loop starts, and refuses an invalid one', async () => {
  const { trunkline, name: queueName } = await setUp();
  await trunkline.sendMessage({ queueName, messageBody: 'a' });
  const since = new Date(0);
  const search = () => trunkline.searchMessages({ queueName, filter: { since } });
  const found = search();
  since.setTime(Number.NaN);
  expect(await Array.fromAsync(found)).toHaveLength(1);
  await expect(Array.fromAsync(search())).rejects.toThrow('parameter since is invalid');
});
