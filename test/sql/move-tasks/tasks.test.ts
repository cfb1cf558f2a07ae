import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { nameDeadLetterQueue, queueArn, storedIn } from '../../support/dead-letters.ts';
import * as fifo from '../../support/fifo-calls.ts';
import {
  cancelTask,
  runTask,
  runTasks,
  startTask,
  taskOf,
  tasksOf,
} from '../../support/move-tasks.ts';
import { openParty } from '../../support/sessions.ts';
import { createQueue, deleteQueue, send } from '../../support/standard-calls.ts';

const database = useDatabase();
const { pool } = database;

async function createQueues(count: number) {
  const [origin, dead] = [await createQueue(pool), await createQueue(pool)];
  await nameDeadLetterQueue(pool, origin, dead, 1);
  await send(
    pool,
    dead,
    Array.from({ length: count }, (_, index) => `${index}`),
  );
  return { origin, dead };
}

async function movedTo(queueId: string): Promise<number> {
  return (await storedIn(pool, queueId)).length;
}

it('leaves other tasks alone when one has waited for its queue to arrive from another database', async () => {
  const [finished, arrived] = [await createQueues(1), await createQueues(2)];
  await startTask(pool, finished.dead, { destination: finished.origin });
  await runTasks(pool);
  await startTask(pool, arrived.dead, { destination: arrived.origin });
  // This is how a task starts while its queue is moving.
  await pool.query(
    `update trunkline.message_move_tasks set until_id = 0, to_move = 0 where status = 'RUNNING'`,
  );
  await runTask(pool);
  await runTasks(pool, { now: new Date(Date.now() + 60_000) });
  expect(await taskOf(pool, arrived.dead)).toMatchObject({ moved: 2, toMove: 2 });
  expect(await taskOf(pool, finished.dead)).toMatchObject({ moved: 1, toMove: 1 });
});

describe('A task with a rate', () => {
  // Later than anything is sent.
  const start = new Date(Date.now() + 3_600_000);
  const at = (seconds: number) => ({ now: new Date(start.getTime() + 1_000 * seconds) });

  it('moves one message after the other', async () => {
    const { origin, dead } = await createQueues(4);
    await startTask(pool, dead, { destination: origin, maxPerSecond: 1, ...at(0) });
    const moved: number[] = [];
    for (const seconds of [0, 0, 0.9, 1, 1.1, 2, 2.9, 3, 3.1]) {
      await runTask(pool, at(seconds));
      moved.push(await movedTo(origin));
    }
    expect(moved).toEqual([1, 1, 1, 2, 2, 3, 3, 4, 4]);
    expect(await taskOf(pool, dead)).toMatchObject({ status: 'COMPLETED', moved: 4 });
  });

  it.each([3, 6, 7, 500])(
    'moves what is due, and after a pause no more than in one second, at %d a second',
    async (maxPerSecond) => {
      const { origin, dead } = await createQueues(3_000);
      const handle = await startTask(pool, dead, {
        destination: origin,
        maxPerSecond,
        ...at(0),
      });
      const moved: number[] = [];
      for (let run = 0; run <= 40; run += 1) {
        await runTask(pool, at(run * 0.05));
        moved.push(await movedTo(origin));
      }
      expect(moved[0]).toBe(1);
      // Times have microseconds, so the last message of a second may come with the next run.
      expect([maxPerSecond, 1 + maxPerSecond]).toContain(moved[20]);
      expect([2 * maxPerSecond, 1 + 2 * maxPerSecond]).toContain(moved[40]);
      const before = await movedTo(origin);
      await runTask(pool, at(60));
      await runTask(pool, at(60));
      expect(await movedTo(origin)).toBe(before + maxPerSecond);
      await runTask(pool, at(61));
      expect(await movedTo(origin)).toBe(before + 2 * maxPerSecond);
      await cancelTask(pool, handle);
    },
  );

  it('keeps it when two servers run it', async () => {
    const { origin, dead } = await createQueues(200);
    const startedMs = performance.now();
    const handle = await startTask(pool, dead, { destination: origin, maxPerSecond: 40 });
    await Promise.all(
      Array.from({ length: 4 }, async () => {
        while ((await movedTo(origin)) < 40) {
          await runTask(pool);
        }
      }),
    );
    const tookSeconds = (performance.now() - startedMs) / 1_000;
    const moved = await movedTo(origin);
    expect(moved).toBeLessThanOrEqual(2 + 40 * tookSeconds);
    await cancelTask(pool, handle);
  });

  it('does not hold up a task without one', async () => {
    const [slow, fast] = [await createQueues(100), await createQueues(100)];
    await startTask(pool, slow.dead, { destination: slow.origin, maxPerSecond: 500, ...at(0) });
    await startTask(pool, fast.dead, { destination: fast.origin, ...at(0) });
    for (let run = 0; run < 20; run += 1) {
      await runTask(pool, { limit: 10, ...at(run * 0.002) });
    }
    expect(await movedTo(fast.origin)).toBeGreaterThan(50);
    expect(await movedTo(slow.origin)).toBeGreaterThan(5);
    await runTasks(pool, at(10));
    await runTasks(pool, at(11));
  });
});

describe('A task that has just been run', () => {
  it('is left alone by all servers for a pause', async () => {
    const { origin, dead } = await createQueues(20);
    const start = Date.now() + 3_600_000;
    await startTask(pool, dead, { destination: origin, now: new Date(start) });
    const moved: number[] = [];
    for (const ms of [0, 0, 19, 20, 21, 40]) {
      await pool.query(`select from trunkline._run_message_move_task(5, interval '20 ms', $1)`, [
        new Date(start + ms),
      ]);
      moved.push(await movedTo(origin));
    }
    expect(moved).toEqual([5, 5, 5, 10, 10, 15]);
    await runTasks(pool, { now: new Date(start + 60) });
  });
});

describe('Cancelling a task', () => {
  it('ends it, and leaves what has not moved', async () => {
    const { origin, dead } = await createQueues(10);
    const handle = await startTask(pool, dead, { destination: origin });
    await runTask(pool, { limit: 3 });
    expect(await cancelTask(pool, handle)).toBe(3);
    expect(await taskOf(pool, dead)).toMatchObject({ handle: null, status: 'CANCELLED', moved: 3 });
    expect(await runTask(pool)).toEqual({ queueIds: [], dueInSeconds: null });
    expect([await movedTo(origin), await movedTo(dead)]).toEqual([3, 7]);
  });

  it('waits for a run, and counts what it has moved', async () => {
    const { origin, dead } = await createQueues(10);
    const handle = await startTask(pool, dead, { destination: origin });
    const [runner, canceller] = [await openParty(database), await openParty(database)];
    await runner.begin();
    await runTask(runner.client, { limit: 4 });
    const cancelled = cancelTask(canceller.client, handle);
    await canceller.untilBlocked();
    await runner.commit();
    expect(await cancelled).toBe(4);
    expect([await movedTo(origin), await movedTo(dead)]).toEqual([4, 6]);
  });

  it('fails for a task that has ended, another task or queue, and a text that is no handle', async () => {
    const { origin, dead } = await createQueues(1);
    const handle = await startTask(pool, dead, { destination: origin });
    await runTasks(pool);
    const notFound = { code: 'TQ016', message: 'Task does not exist.' };
    await expect(cancelTask(pool, handle)).rejects.toMatchObject(notFound);

    const encode = (value: unknown) => Buffer.from(JSON.stringify(value)).toString('base64');
    const sourceArn = await queueArn(pool, dead);
    const taskId = crypto.randomUUID();
    await expect(cancelTask(pool, encode({ taskId, sourceArn }))).rejects.toMatchObject(notFound);
    await expect(cancelTask(pool, encode({ taskId: 'none', sourceArn }))).rejects.toMatchObject(
      notFound,
    );
    await expect(
      cancelTask(pool, encode({ taskId, sourceArn: `${sourceArn}x` })),
    ).rejects.toMatchObject({
      code: 'TQ016',
      message: "The resource that you specified for the SourceArn parameter doesn't exist.",
    });
    for (const text of [
      'foobared',
      '',
      '%',
      encode('text'),
      encode([1]),
      encode({ taskId }),
      encode({ taskId: 1, sourceArn }),
      encode({ taskId, sourceArn: '\u{0}' }),
      Buffer.from([255, 254]).toString('base64'),
    ]) {
      await expect(cancelTask(pool, text)).rejects.toMatchObject({
        code: 'TQ012',
        message: 'Value for parameter TaskHandle is invalid.',
      });
    }
  });
});

describe('Starting a task', () => {
  it('fails while another task of the queue runs', async () => {
    const { origin, dead } = await createQueues(1);
    const second = {
      code: 'TQ012',
      message:
        'There is already a task running. Only one active task is allowed for a source queue arn at a given time.',
    };
    const starts = await Promise.allSettled(
      Array.from({ length: 5 }, () => startTask(pool, dead, { destination: origin })),
    );
    expect(starts.filter(({ status }) => status === 'fulfilled')).toHaveLength(1);
    for (const started of starts) {
      if (started.status === 'rejected') {
        expect(started.reason).toMatchObject(second);
      }
    }
    await runTasks(pool);
    await startTask(pool, dead, { destination: origin });
    await runTasks(pool);
    expect(await tasksOf(pool, dead)).toHaveLength(2);
  });

  it('fails for what is not possible', async () => {
    const { origin, dead } = await createQueues(1);
    const fifoQueue = await fifo.createFifoQueue(pool);
    const refused = async (options: Parameters<typeof startTask>[2], source = dead) => {
      const error = await startTask(pool, source, options).catch((reason: unknown) => reason);
      return error instanceof Error && 'code' in error ? `${error.code} ${error.message}` : error;
    };
    expect(await refused({}, origin)).toBe(
      'TQ012 Source queue must be configured as a Dead Letter Queue.',
    );
    expect(await refused({ destination: dead })).toBe(
      'TQ012 The source queue and the destination queue must be different queues.',
    );
    expect(await refused({ destination: fifoQueue })).toBe(
      'TQ012 The source queue and the destination queue must be of the same type.',
    );
    for (const maxPerSecond of [0, 501, -1]) {
      expect(await refused({ maxPerSecond })).toBe(
        `TQ012 Value ${maxPerSecond} for parameter MaxNumberOfMessagesPerSecond is invalid. Reason: MaxNumberOfMessagesPerSecond must be an integer between 1 and 500.`,
      );
    }
    const { rows } = await pool.query(
      'select from trunkline.message_move_tasks where status = $1',
      ['RUNNING'],
    );
    expect(rows).toEqual([]);
  });

  it('waits for a transaction that deletes the queue, and fails', async () => {
    const { dead } = await createQueues(1);
    const [party, starter] = [await openParty(database), await openParty(database)];
    await party.begin();
    await deleteQueue(party.client, dead);
    const arn = await queueArn(pool, dead);
    const started = starter.client
      .query(`select trunkline._start_message_move_task($1, null, null, 'us-east-1')`, [arn])
      .catch((reason: unknown) => reason);
    await starter.untilBlocked();
    await party.commit();
    expect(await started).toMatchObject({ code: 'TQ016' });
    expect(
      (await pool.query('select from trunkline.message_move_tasks where status = $1', ['RUNNING']))
        .rowCount,
    ).toBe(0);
  });

  it('keeps the latest ten tasks, and lists them from the newest on', async () => {
    const { origin, dead } = await createQueues(0);
    const handles: string[] = [];
    for (let number = 1; number <= 12; number += 1) {
      handles.push(await startTask(pool, dead, { destination: origin, maxPerSecond: number }));
      if (number < 12) {
        await runTasks(pool);
      }
    }
    const tasks = await tasksOf(pool, dead);
    expect(tasks.map(({ status }) => status)).toEqual(['RUNNING', ...Array(9).fill('COMPLETED')]);
    expect(tasks.map(({ handle }) => handle)).toEqual([handles[11], ...Array(9).fill(null)]);
    const { rows } = await pool.query<{ rate: number; has_progress: boolean }>(
      `select
        max_messages_per_second as rate,
        exists (select from trunkline.message_move_progress where task_id = task.id) as has_progress
      from trunkline.message_move_tasks as task
      where source_name = (select name from trunkline.queues where id = $1)
      order by rate`,
      [dead],
    );
    expect(rows).toEqual(
      Array.from({ length: 10 }, (_, index) => ({ rate: index + 3, has_progress: true })),
    );
    await runTasks(pool);
  });
});
