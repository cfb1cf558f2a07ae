import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { call, createQueue, receive, send } from '../../support/sql-api-calls.ts';

const { pool } = useDatabase();

describe.each([
  { kind: 'standard', type: {}, group: {} },
  {
    kind: 'FIFO',
    type: { FifoQueue: true, ContentBasedDeduplication: true },
    group: { message_group_id: 'group' },
  },
])('A message in a $kind queue', ({ type, group }) => {
  async function queueWithMessage(attributes: object = {}): Promise<string> {
    const name = await createQueue(pool, { ...type, ...attributes });
    await send(pool, name, name, group);
    return name;
  }

  const age = (body: string, interval: string) =>
    pool.query(
      `update trunkline.messages
      set sent_at = sent_at - $2::interval, visible_at = visible_at - $2::interval
      where body = $1`,
      [body, interval],
    );

  /** Returns whether any queue still has the message after maintenance. */
  async function survives(body: string): Promise<boolean> {
    await pool.query('call trunkline.run_maintenance()');
    return (
      (await pool.query('select from trunkline.messages where body = $1', [body])).rowCount === 1
    );
  }

  it('is kept for four days by default, even if the queue is paused', async () => {
    const [young, old] = [await queueWithMessage(), await queueWithMessage()];
    await call(pool, 'pause_queue', { queue_name: old });
    await age(young, '95 hours 50 minutes');
    await age(old, '96 hours');
    expect([await survives(old), await survives(young)]).toEqual([false, true]);
  });

  it('expires after its last attempt without reaching the dead-letter queue', async () => {
    const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${await createQueue(pool, type)}`;
    const name = await queueWithMessage({
      RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 1 },
    });
    expect(await receive(pool, name, { visibility_timeout: 0 })).toHaveLength(1);
    await age(name, '96 hours');
    expect(await receive(pool, name)).toEqual([]);
    expect(await survives(name)).toBe(false);
  });

  it('is deleted before it is due if the retention is shortened', async () => {
    const name = await queueWithMessage({ DelaySeconds: 900 });
    await age(name, '10 minutes');
    expect(await survives(name)).toBe(true);
    await pool.query('select trunkline.set_queue_attributes($1, $2::jsonb)', [
      name,
      { DelaySeconds: 0, MessageRetentionPeriod: 300 },
    ]);
    expect(await survives(name)).toBe(false);
  });
});
