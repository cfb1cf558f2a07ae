import { randomUUID } from 'node:crypto';
import type { Connection } from '../../support/sessions.ts';
import { TenantQueue } from './tenant-queue.ts';

/** A standard or FIFO queue whose groups are paused through the SQL API. */
export class PausableQueue extends TenantQueue {
  static async of(
    pool: Connection,
    type: 'standard' | 'fifo',
    attributes: object = {},
  ): Promise<PausableQueue> {
    const isFifo = type === 'fifo';
    const queue = new PausableQueue(pool, randomUUID() + (isFifo ? '.fifo' : ''));
    await pool.query('select trunkline.create_queue($1, $2::jsonb)', [
      queue.name,
      { ...attributes, ...(isFifo && { FifoQueue: true, ContentBasedDeduplication: true }) },
    ]);
    return queue;
  }

  async pause(group: string, seconds: number | null = null, on = this.pool): Promise<Date | null> {
    const { rows } = await on.query(
      'select trunkline.pause_group($1, $2, $3::numeric) as ends_at',
      [this.name, group, seconds],
    );
    return rows[0].ends_at;
  }

  async resume(group: string, on = this.pool): Promise<boolean> {
    const { rows } = await on.query('select trunkline.resume_group($1, $2) as was_paused', [
      this.name,
      group,
    ]);
    return rows[0].was_paused;
  }
}
