import type { Connection } from '../../support/sessions.ts';

export const kinds = ['standard', 'with dead letters', 'fair', 'fifo'] as const;
type Kind = (typeof kinds)[number];

export interface Limits {
  maxInFlight?: number | null;
  maxPerSecond?: number | null;
}

interface ReceiveOptions {
  limit?: number;
  timeout?: number;
  /** Seconds after the queue's start. */
  at?: number;
  on?: Connection;
}

let lastNumber = 0;

/** A queue whose receives run at a given time. It starts an hour ahead, so everything sent to it is visible. */
export class LimitedQueue {
  readonly name: string;
  readonly start = Math.floor(Date.now() / 1000) + 3600;
  readonly #pool: Connection;
  readonly #isFifo: boolean;
  readonly #row: string;

  private constructor(pool: Connection, kind: Kind) {
    this.#pool = pool;
    this.#isFifo = kind === 'fifo';
    this.name = `limited-${++lastNumber}${this.#isFifo ? '.fifo' : ''}`;
    this.#row = `trunkline._find_queue('${this.name}', 'any')`;
  }

  static async create(pool: Connection, limits: Limits, kind: Kind = 'standard', messages = 100) {
    const queue = new LimitedQueue(pool, kind);
    const attributes: Record<string, string> = {};
    if (kind === 'fifo') {
      Object.assign(attributes, { FifoQueue: 'true', ContentBasedDeduplication: 'true' });
    } else if (kind === 'with dead letters') {
      await pool.query('select trunkline.create_queue($1)', [`${queue.name}-dead`]);
      attributes.RedrivePolicy = JSON.stringify({
        deadLetterTargetArn: `arn:aws:sqs:us-east-1:000000000000:${queue.name}-dead`,
        maxReceiveCount: 1000,
      });
    }
    await pool.query('select trunkline.create_queue($1, $2)', [queue.name, attributes]);
    await pool.query('update trunkline.queues set has_noisy_groups = $2 where name = $1', [
      queue.name,
      kind === 'fair',
    ]);
    await queue.send(messages);
    await queue.setLimits(limits);
    return queue;
  }

  /** Each message of a FIFO queue gets a group of its own, unless one is given. */
  async send(count: number, group?: string): Promise<void> {
    await this.#pool.query(
      `select trunkline.send_message(
        $1, gen_random_uuid()::text, message_group_id => case when $3 then coalesce($4, gen_random_uuid()::text) end
      )
      from generate_series(1, $2)`,
      [this.name, count, this.#isFifo, group],
    );
  }

  /** Leaves gaps between the IDs, as the traffic of other queues does, and puts delayed messages in them. */
  async sendScattered(count: number, delayedPerGap = 0): Promise<void> {
    await this.#pool.query(
      `do $$ begin
        for n in 1..${count} loop
          perform trunkline.send_message('${this.name}', 'due');
          perform trunkline.send_message('${this.name}', 'delayed', delay_seconds => 900)
          from generate_series(1, ${delayedPerGap});
          perform nextval('trunkline.messages_id_seq') from generate_series(1, 20);
        end loop;
      end $$`,
    );
  }

  async setLimits(
    { maxInFlight = null, maxPerSecond = null }: Limits,
    on = this.#pool,
  ): Promise<void> {
    await on.query('select trunkline.set_queue_limits($1, $2, $3)', [
      this.name,
      maxInFlight,
      maxPerSecond,
    ]);
  }

  async purge(): Promise<void> {
    await this.#pool.query('update trunkline.settings set purge_cooldown_seconds = 0');
    await this.#pool.query('select trunkline.purge_queue($1)', [this.name]);
  }

  /** Runs the maintenance task that trims the log of receives. */
  async reap(at: number): Promise<void> {
    await this.#pool.query('select trunkline._reap_spent_tokens(1000, 0, to_timestamp($1))', [
      this.start + at,
    ]);
  }

  /** Removes messages as if all that are stored had reached their retention. Returns how many it removed. */
  async expire({ limit, at }: { limit: number; at: number }): Promise<number> {
    const { rows } = await this.#pool.query(
      `select trunkline._expire_queue_messages(
        jsonb_populate_record(${this.#row}, '{"message_retention_seconds": 60}'), $1, to_timestamp($2), to_timestamp($2)
      ) as removed`,
      [limit, this.start + at],
    );
    return Number(rows[0].removed);
  }

  async limitedBy(at = 0): Promise<string | null> {
    const { rows } = await this.#pool.query(
      `select trunkline._report_reached_limit((${this.#row}).id, to_timestamp($1)) as name`,
      [this.start + at],
    );
    return rows[0].name;
  }

  /** Returns the receipt handles. */
  async receive({ limit = 10, timeout = 30, at = 0, on }: ReceiveOptions = {}): Promise<string[]> {
    const call = this.#isFifo
      ? `_receive_fifo_messages(${this.#row}, array[$1::integer], $2, 20000, p_now => to_timestamp($3))`
      : `_receive_messages(${this.#row}, $1, $2, 120000, p_now => to_timestamp($3))`;
    const { rows } = await (on ?? this.#pool).query<{ receipt_handle: string }>(
      `select receipt_handle from trunkline.${call} where message_id is not null`,
      [limit, timeout, this.start + at],
    );
    return rows.map((row) => row.receipt_handle);
  }

  async count(options?: ReceiveOptions): Promise<number> {
    return (await this.receive(options)).length;
  }

  async delete(handles: readonly string[], on = this.#pool): Promise<void> {
    await on.query('select trunkline.delete_message_batch($1, $2)', [this.name, handles]);
  }

  /** Returns the outcome. */
  async changeVisibility(handle: string, timeout: number, at: number, on = this.#pool) {
    const name = this.#isFifo ? '_set_fifo_visibility' : '_change_visibility';
    const { rows } = await on.query<{ outcomes: string[] }>(
      `select trunkline.${name}(${this.#row}, $1, $2, p_now => to_timestamp($3)) as outcomes`,
      [[handle], [timeout], this.start + at],
    );
    return rows[0]?.outcomes[0];
  }

  /** In how many milliseconds a long poll would be woken, looking ten seconds ahead. */
  async dueInMs(at: number): Promise<number | null> {
    const { rows } = await this.#pool.query(
      `select due_in_ms
      from trunkline._check_due_messages(array[(${this.#row}).id], '10 seconds', to_timestamp($1))`,
      [this.start + at],
    );
    return rows[0].due_in_ms;
  }
}
