import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { call, createQueue, receive, receiveOne, send } from '../../support/sql-api-calls.ts';

const { pool } = useDatabase();
const fifo = { FifoQueue: true, ContentBasedDeduplication: true };

async function stuckGroup(queue: string): Promise<string | null> {
  const statement = 'select stuck_group_id from trunkline.queue_backlog where queue_name = $1';
  return (await pool.query(statement, [queue])).rows[0].stuck_group_id;
}

it.each([
  { error: undefined, stuck: [null, null, 'g'] },
  { error: 'Failed', stuck: ['g', 'g', 'g'] },
])(
  'reports a group until its message is dead-lettered (error: $error)',
  async ({ error, stuck }) => {
    const dead = await createQueue(pool, fifo);
    const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${dead}`;
    const queue = await createQueue(pool, {
      ...fifo,
      RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 3 },
    });
    await send(pool, queue, 'a', { message_group_id: 'g' });
    for (const expected of stuck) {
      const { receipt_handle } = await receiveOne(pool, queue, { visibility_timeout: 0 });
      if (error) {
        await call(pool, 'record_message_error', { queue_name: queue, receipt_handle, error });
      }
      expect(await stuckGroup(queue)).toBe(expected);
    }
    await receive(pool, queue);
    await receiveOne(pool, dead);
    expect([await stuckGroup(queue), await stuckGroup(dead)]).toEqual([null, null]);
  },
);
