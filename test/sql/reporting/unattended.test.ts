import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { call, createQueue, deleteMessage, receiveOne, send } from '../../support/sql-api-calls.ts';
import { age } from './age.ts';
import { sample } from './reports.ts';

const { pool } = useDatabase();

async function read(queue: string) {
  const { rows } = await pool.query(
    `select
      floor(extract(epoch from unattended_for) / 600)::integer * 10 as "unattendedMinutes",
      estimated_drain_time is not null as "hasEstimate"
    from trunkline.queue_backlog
    where queue_name = $1`,
    [queue],
  );
  return rows[0];
}

async function fill(attributes: Record<string, unknown> = {}): Promise<string> {
  const queue = await createQueue(pool, { VisibilityTimeout: 3_600, ...attributes });
  for (const body of 'abcde') {
    await send(pool, queue, body, { message_group_id: 'one' });
  }
  return queue;
}

async function failOne(queue: string): Promise<void> {
  const { receipt_handle } = await receiveOne(pool, queue);
  await call(pool, 'fail_message', {
    queue_name: queue,
    receipt_handle,
    error: 'down',
    retry_in_seconds: 3_600,
  });
}

it('stops estimating when the consumer stops, even while a message is retrying', async () => {
  const queue = await fill();
  await sample(pool, new Date(Date.now() - 120_000));
  await deleteMessage(pool, queue, (await receiveOne(pool, queue)).receipt_handle);
  await age(pool, queue, '10 minutes');
  await failOne(queue);
  expect(await read(queue)).toEqual({ unattendedMinutes: null, hasEstimate: true });
  await age(pool, queue, '10 minutes');
  expect(await read(queue)).toEqual({ unattendedMinutes: 10, hasEstimate: false });
  await receiveOne(pool, queue);
  expect(await read(queue)).toEqual({ unattendedMinutes: null, hasEstimate: true });
  await call(pool, 'pause_queue', { queue_name: queue });
  expect(await read(queue)).toEqual({ unattendedMinutes: null, hasEstimate: false });
});

it('counts from when messages became ready in a queue that was idle', async () => {
  const queue = await createQueue(pool);
  await send(pool, queue, 'a');
  await deleteMessage(pool, queue, (await receiveOne(pool, queue)).receipt_handle);
  await age(pool, queue, '1 day');
  await send(pool, queue, 'b');
  expect(await read(queue)).toMatchObject({ unattendedMinutes: null });
  await age(pool, queue, '20 minutes');
  expect(await read(queue)).toMatchObject({ unattendedMinutes: 20 });
});

it('does not blame the consumer for a pause, a limit or dead letters', async () => {
  const [paused, limited, dead] = [await fill(), await fill(), await fill()];
  for (const queue of [paused, limited, dead]) {
    await age(pool, queue, '10 minutes');
    expect(await read(queue)).toMatchObject({ unattendedMinutes: 10 });
  }
  await call(pool, 'pause_queue', { queue_name: paused });
  await call(pool, 'set_queue_limits', { queue_name: limited, max_in_flight: 1 });
  await receiveOne(pool, limited);
  await age(pool, limited, '10 minutes');
  await createQueue(pool, { RedrivePolicy: { deadLetterTargetArn: dead, maxReceiveCount: 1 } });
  for (const queue of [paused, limited, dead]) {
    expect(await read(queue)).toMatchObject({ unattendedMinutes: null });
  }
});

it('reports a FIFO queue only if one of its groups is not blocked', async () => {
  const queue = await fill({ FifoQueue: true, ContentBasedDeduplication: true });
  await failOne(queue);
  await age(pool, queue, '20 minutes');
  expect(await read(queue)).toMatchObject({ unattendedMinutes: null });
  await send(pool, queue, 'f', { message_group_id: 'two' });
  await age(pool, queue, '10 minutes');
  expect(await read(queue)).toMatchObject({ unattendedMinutes: 10 });
});
