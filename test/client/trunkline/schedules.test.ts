import { expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import {
  Consumer,
  DatabaseSource,
  defineQueue,
  type Message,
  Trunkline,
} from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue } from '../../support/sql-api-calls.ts';

const { pool } = useDatabase();
const trunkline = new Trunkline(pool);

it('is sent with only a consumer running', async () => {
  const queueName = await createQueue(pool);
  const sendAt = new Date('2024-05-06T07:08:09.123Z');
  await trunkline.createSchedule({ scheduleName: 'due', queueName, messageBody: 'now', sendAt });
  const received: Message[] = [];
  const consumer = new Consumer({
    source: new DatabaseSource(trunkline, queueName),
    handler: async (message) => void received.push(message),
  });
  onTestFinished(() => consumer.stop());
  consumer.start();
  await expect
    .poll(() => received, { timeout: 60_000 })
    .toMatchObject([
      {
        body: 'now',
        messageAttributes: { 'Trunkline.ScheduledAt': { stringValue: sendAt.toISOString() } },
      },
    ]);
});

it("creates a schedule in the caller's transaction", async () => {
  const queueName = await createQueue(pool);
  const request = { scheduleName: 'undone', queueName, messageBody: 'x', sendAt: new Date(4e12) };
  const work = trunkline.transaction(async (transaction) => {
    expect(await trunkline.createSchedule(request, transaction)).toEqual(request.sendAt);
    expect(await trunkline.getSchedule({ scheduleName: 'undone' }, transaction)).toBeDefined();
    throw new Error('Roll back.');
  });
  await expect(work).rejects.toThrow('Roll back.');
  expect(await trunkline.getSchedule({ scheduleName: 'undone' })).toBeUndefined();
});

it('manages a recurring schedule', async () => {
  await trunkline.createTopic({ topicName: 'events' });
  const request = {
    scheduleName: 'leap "day"',
    topicName: 'events',
    subject: 'Leap',
    cron: '0 12 29 feb *',
    timeZone: 'Asia/Tokyo',
    missedRuns: 'skip',
    messageBody: '{"a": "\\u0000"}',
    messageAttributes: { bytes: { dataType: 'Binary', binaryValue: new Uint8Array([0, 1]) } },
  } as const;
  const named = { scheduleName: request.scheduleName };
  const nextRunAt = await trunkline.createSchedule(request);
  expect(nextRunAt.toISOString()).toMatch(/-02-29T03:00:00.000Z$/);
  expect(
    await trunkline.cronTimes({ cron: request.cron, timeZone: request.timeZone, count: 1 }),
  ).toEqual([nextRunAt]);
  expect(await trunkline.getSchedule({ scheduleName: 'leap' })).toBeUndefined();
  await trunkline.pauseSchedule(named);
  expect(await trunkline.sendScheduleNow(named)).toHaveLength(36);
  expect(await trunkline.listSchedules({ scheduleNamePrefix: 'leap' })).toEqual([
    {
      ...request,
      status: 'paused',
      nextRunAt,
      lastRunAt: expect.any(Date),
      createdBy: expect.any(String),
    },
  ]);
  expect(await trunkline.resumeSchedule(named)).toEqual(nextRunAt);
  expect(await trunkline.deleteSchedule(named)).toBe(true);
  expect(await trunkline.deleteSchedule(named)).toBe(false);
  await expect(trunkline.pauseSchedule(named)).rejects.toMatchObject({
    code: 'ResourceNotFoundException',
  });
});

it('refuses what the database could not be given', async () => {
  const request = { scheduleName: 'a', queueName: 'q', messageBody: 'x', sendAt: new Date() };
  for (const wrong of [
    { scheduleName: 'a\0' },
    { queueName: '\ud800' },
    { sendAt: new Date(Number.NaN) },
    { sendAt: new Date(8.64e15) },
  ]) {
    await expect(trunkline.createSchedule({ ...request, ...wrong })).rejects.toMatchObject({
      code: 'InvalidParameterValue',
    });
  }
});

it('updates some fields, and sets the owner', async () => {
  const queueName = await createQueue(pool);
  const scheduleName = 'changed';
  await trunkline.createSchedule({
    scheduleName,
    queueName,
    messageBody: 'x',
    cron: '0 3 * * *',
    timeZone: 'Asia/Tokyo',
    messageAttributes: { a: '1' },
    owner: 'trunkline_messages',
  });
  const before = await trunkline.getSchedule({ scheduleName });
  expect(before).toMatchObject({ createdBy: 'trunkline_messages' });
  const nextRunAt = await trunkline.updateSchedule({ scheduleName, cron: '0 4 * * *' });
  expect(nextRunAt.toISOString()).toContain('T19:00');
  expect(await trunkline.getSchedule({ scheduleName })).toEqual({
    ...before,
    cron: '0 4 * * *',
    nextRunAt,
  });

  const typed = defineQueue(queueName, { schema: z.object({ id: z.number() }) });
  await trunkline.updateSchedule({
    scheduleName,
    queueName: typed,
    messageBody: { id: 1 },
    messageAttributes: {},
  });
  await trunkline.updateSchedule({ scheduleName, queueName: typed });
  await expect(
    // @ts-expect-error The definition types the body.
    trunkline.updateSchedule({ scheduleName, queueName: typed, messageBody: { id: '1' } }),
  ).rejects.toThrow();
  const after = await trunkline.getSchedule({ scheduleName });
  expect([after?.messageBody, after?.messageAttributes]).toEqual(['{"id":1}', undefined]);
});

it('lists all schedules, unless it is asked for a page', async () => {
  await pool.query(
    `select trunkline.create_schedule('many-' || number, queue_name => $1, message_body => 'x', send_at => '2100-01-01Z')
    from generate_series(1, 1001) as number`,
    [await createQueue(pool)],
  );
  const request = { scheduleNamePrefix: 'many-' };
  expect(await trunkline.listSchedules(request)).toHaveLength(1_001);
  expect(await trunkline.listSchedules({ ...request, maxResults: 1_000 })).toHaveLength(1_000);
  expect((await pool.query(`select from trunkline.list_schedules('many-')`)).rowCount).toBe(1_001);
});
