import { foldCountDeltas } from '../../support/background-work.ts';
import type { Connection } from '../../support/sessions.ts';

export interface Delivery {
  body: string;
  receipt_handle: string;
  message_group_id: string | null;
}

interface SendOptions {
  group?: string | null;
  priority?: number;
  delay?: number;
  on?: Connection;
}

export const priorityOf = (level: number | string, DataType = 'Number') => ({
  'Trunkline.Priority': { DataType, StringValue: String(level) },
});

let lastQueue = 0;

/** A standard queue, used through the SQL API. */
export class TenantQueue {
  readonly pool: Connection;
  readonly name: string;

  constructor(pool: Connection, name: string) {
    this.pool = pool;
    this.name = name;
  }

  static async create(pool: Connection, limit: number | null, attributes: object = {}) {
    const queue = new TenantQueue(pool, `tenants-${++lastQueue}`);
    await pool.query('select trunkline.create_queue($1, $2::jsonb)', [queue.name, attributes]);
    await queue.setLimit(limit);
    return queue;
  }

  /** Returns a queue that allows one attempt, and its dead-letter queue. */
  static async withDeadLetters(pool: Connection, limit: number | null) {
    const dead = await TenantQueue.create(pool, null);
    const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${dead.name}`;
    const RedrivePolicy = JSON.stringify({ deadLetterTargetArn, maxReceiveCount: 1 });
    return { queue: await TenantQueue.create(pool, limit, { RedrivePolicy }), dead };
  }

  async id(): Promise<string> {
    const { rows } = await this.pool.query('select id from trunkline.queues where name = $1', [
      this.name,
    ]);
    return rows[0].id;
  }

  async setLimit(limit: number | null) {
    await this.pool.query('select trunkline.set_queue_limits($1, max_in_flight_per_group => $2)', [
      this.name,
      limit,
    ]);
  }

  async send(body: string, { group, priority, delay, on = this.pool }: SendOptions = {}) {
    await on.query(
      `select trunkline.send_message(
        $1, $2, delay_seconds => $3::integer, message_group_id => $4, message_attributes => $5::jsonb
      )`,
      [this.name, body, delay, group, priority === undefined ? null : priorityOf(priority)],
    );
  }

  /** Sends few messages singly, so that they have an order. `group` is an SQL expression of the message's `number`, which is also its body. */
  async fill(count: number, group: string, { priority, delay }: SendOptions = {}) {
    await this.pool.query(
      `select count(*)
      from (
        select
          array_agg(number::text) as bodies, array_agg((${group})::text) as groups,
          array_agg($3::jsonb) as attributes, array_agg($4::integer) as delays
        from generate_series(0, $2 - 1) as number
        group by number / ${count > 100 ? 1000 : 1}
        order by min(number)
      ) as batch, trunkline.send_message_batch(
        $1, bodies, delay_seconds => delays, message_attributes => attributes, message_group_ids => groups
      )`,
      [this.name, count, priority === undefined ? null : priorityOf(priority), delay],
    );
  }

  async receive(limit = 10, timeout = 600, on = this.pool): Promise<Delivery[]> {
    const { rows } = await on.query<Delivery>(
      'select body, receipt_handle, message_group_id from trunkline.receive_message($1, $2::integer, $3::integer)',
      [this.name, limit, timeout],
    );
    return rows;
  }

  async bodies(limit = 10, timeout = 600, on = this.pool): Promise<string[]> {
    return (await this.receive(limit, timeout, on)).map(({ body }) => body);
  }

  async delete(deliveries: Delivery[], on = this.pool) {
    await on.query('select trunkline.delete_message_batch($1, $2)', [
      this.name,
      deliveries.map((delivery) => delivery.receipt_handle),
    ]);
  }

  /** Receives and deletes until nothing is left, and returns the bodies. */
  async drain(limit = 10): Promise<string[]> {
    const received = await this.receive(limit);
    if (received.length === 0) {
      return [];
    }
    await this.delete(received);
    return [...received.map(({ body }) => body), ...(await this.drain(limit))];
  }

  /** Does the maintenance that receives depend on. */
  async maintain() {
    const id = await this.id();
    await foldCountDeltas(this.pool, id);
    const skip = 'select trunkline._skip_groups($1, 5000) as has_more';
    while ((await this.pool.query(skip, [id])).rows[0].has_more) {}
  }

  async isDue(): Promise<boolean> {
    const { rows } = await this.pool.query(
      `select due_in_ms <= 0 as is_due from trunkline._check_due_messages(array[$1::bigint])`,
      [await this.id()],
    );
    return rows[0].is_due === true;
  }
}
