import { describe, expect, it } from 'vitest';
import { advanceCommitHorizon, foldAllCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession, openSessionAs } from '../../support/sessions.ts';
import { call, createQueue, receive, receiveOne, send } from '../../support/sql-api-calls.ts';
import { onlyItem } from '../../support/values.ts';

const database = useDatabase();
const { pool } = database;

async function lastReceivedAt(name: string): Promise<Date | null> {
  const { rows } = await pool.query(
    'select last_received_at from trunkline.queue_backlog where queue_name = $1',
    [name],
  );
  return onlyItem(rows).last_received_at;
}

describe.each([false, true])('last_received_at (FIFO: %s)', (isFifo) => {
  const kind = isFifo ? { FifoQueue: true, ContentBasedDeduplication: true } : {};
  let lastNumber = 0;

  async function sendMany(name: string, count: number): Promise<void> {
    const bodies = Array.from({ length: count }, () => `${++lastNumber}`);
    await pool.query(
      'select trunkline.send_message_batch($1, $2::text[], message_group_ids => $2)',
      [name, bodies],
    );
  }

  async function queueWithMessages(): Promise<string> {
    const deadLetterTargetArn = await createQueue(pool, kind);
    const name = await createQueue(pool, {
      ...kind,
      RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 5 },
    });
    await sendMany(name, 2);
    return name;
  }

  it.each([
    ['is in flight', undefined, {}],
    ['was deleted', 'delete_message', {}],
    ['is retrying', 'fail_message', { error: 'x', retry_in_seconds: 600 }],
    ['was released', 'release_message', {}],
    ['is visible again', 'change_message_visibility', { visibility_timeout: 0 }],
    ['was dead-lettered', 'dead_letter_message', { reason: 'x' }],
  ])('is the receive of a message that %s', async (_state, action, given) => {
    const name = await queueWithMessages();
    const { receipt_handle, first_received_at } = await receiveOne(pool, name);
    if (action !== undefined) {
      await call(pool, action, { queue_name: name, receipt_handle, ...given });
    }
    expect(await lastReceivedAt(name)).toEqual(first_received_at);
    await foldAllCountDeltas(pool);
    await sendMany(name, 200);
    expect(await lastReceivedAt(name)).toEqual(first_received_at);
    await call(pool, 'purge_queue', { queue_name: name });
    expect(await lastReceivedAt(name)).toEqual(first_received_at);
    await foldAllCountDeltas(pool);
    expect(await lastReceivedAt(name)).toEqual(first_received_at);
  });

  it('ignores sends, empty receives and receives that were rolled back', async () => {
    const name = await createQueue(pool, kind);
    await receive(pool, name);
    await sendMany(name, 1);
    const session = await openSession(database);
    await session.query('begin');
    await receiveOne(session, name);
    await session.query('rollback');
    await foldAllCountDeltas(pool);
    expect(await lastReceivedAt(name)).toBeNull();
  });

  it('does not move when a message is extended or deleted later', async () => {
    const name = await queueWithMessages();
    const { receipt_handle } = await receiveOne(pool, name);
    await pool.query(
      `update trunkline.messages set received_at = received_at - interval '1 hour'
      where queue_id = (select id from trunkline.queues where name = $1)`,
      [name],
    );
    const receivedAt = await lastReceivedAt(name);
    const handle = { queue_name: name, receipt_handle };
    await call(pool, 'change_message_visibility', { ...handle, visibility_timeout: 600 });
    await call(pool, 'delete_message', handle);
    await foldAllCountDeltas(pool);
    expect(await lastReceivedAt(name)).toEqual(receivedAt);
  });

  it('is sampled for a receive that appends no delta and hides nothing', async () => {
    const name = await queueWithMessages();
    await foldAllCountDeltas(pool);
    const { first_received_at } = await receiveOne(pool, name, { visibility_timeout: 0 });
    await advanceCommitHorizon(pool, new Date(Date.now() + 1_500));
    await sendMany(name, 200);
    expect(await lastReceivedAt(name)).toEqual(first_received_at);
  });
});

it('shows both columns to the reporting role, and no receive in a dead-letter queue', async () => {
  const deadLetterTargetArn = await createQueue(pool);
  const name = await createQueue(pool, {
    RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 1 },
  });
  await send(pool, name, 'a');
  const { receipt_handle, first_received_at } = await receiveOne(pool, name);
  await call(pool, 'fail_message', { queue_name: name, receipt_handle, error: 'x' });
  const session = await openSessionAs(database, 'trunkline_report');
  const { rows } = await session.query(
    `select dead_letters, last_received_at from trunkline.queue_backlog
    where queue_name = any ($1) order by dead_letters`,
    [[name, deadLetterTargetArn]],
  );
  expect(rows).toEqual([
    { dead_letters: '1', last_received_at: first_received_at },
    { dead_letters: null, last_received_at: null },
  ]);
});
