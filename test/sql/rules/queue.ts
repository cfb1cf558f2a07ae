import type { DatabaseError, PoolClient } from 'pg';
import { createQueue } from '../../support/sql-api-calls.ts';
import { type Kind, kinds, receives, sends, type Way } from './ways.ts';

export const hours = 3_600;

export const priority = { 'Trunkline.Priority': { DataType: 'Number', StringValue: '1' } };

interface SendOptions {
  way?: Way;
  /** By default, a message's body is also its group and, in a FIFO queue, its deduplication ID. */
  group?: string | null;
  deduplicationId?: string | null;
  delay?: number;
  attributes?: object;
  traceHeader?: string;
}

/** The queue of one test, as one session sees it. A string of bodies has a letter for each message. */
export class Queue {
  readonly name: string;
  readonly kind: Kind;
  readonly isFifo: boolean;
  readonly session: PoolClient;

  constructor(name: string, kind: Kind, session: PoolClient) {
    this.name = name;
    this.kind = kind;
    this.isFifo = kind.startsWith('FIFO');
    this.session = session;
  }

  static async create(kind: Kind, session: PoolClient): Promise<Queue> {
    const name = await createQueue(session, kind.startsWith('FIFO') ? { FifoQueue: true } : {});
    const queue = new Queue(name, kind, session);
    await queue.run(kinds[kind]);
    if (kind.endsWith('redriven')) {
      await queue.redrive(9);
    }
    return queue;
  }

  /** Creates another queue of the same type. */
  neighbor(): Promise<Queue> {
    return Queue.create(this.isFifo ? 'FIFO' : 'plain', this.session);
  }

  /** Gives the queue a dead-letter queue, and returns that. */
  async redrive(maxReceiveCount: number): Promise<Queue> {
    const dead = await this.neighbor();
    await this.set({ RedrivePolicy: { deadLetterTargetArn: dead.name, maxReceiveCount } });
    return dead;
  }

  async run(way: Way, ...values: unknown[]) {
    const text = typeof way === 'string' ? way : way[this.isFifo ? 'fifo' : 'standard'];
    const used = [this.name, ...values].filter((_, index) => text.includes(`$${index + 1}`));
    return (await this.session.query(text, used)).rows;
  }

  async set(attributes: object): Promise<void> {
    await this.run('select trunkline.set_queue_attributes($1, $2::jsonb)', attributes);
  }

  /** A batch of one message takes the path of a single send, so a rule about batches needs two. */
  send(bodies: string | string[], options: SendOptions = {}) {
    const { way = sends['SQL single'], group, deduplicationId, delay, traceHeader } = options;
    const attributes = options.attributes ?? (this.kind === 'prioritized' ? priority : null);
    const all = [...bodies];
    return this.run(
      way,
      all,
      all.map((body) => (group === undefined ? body : group)),
      all.map((body) => (deduplicationId === undefined && this.isFifo ? body : deduplicationId)),
      all.map(() => delay),
      all.map(() => attributes),
      all.map(() => traceHeader),
    );
  }

  /** Returns the messages in the order of their bodies, unless the queue has an order of its own. */
  async receive(way: Way = receives.SQL, seconds: number | null = hours, limit = 10) {
    const messages = (await this.run(way, seconds, limit)).filter((row) => row.message_id);
    return this.isFifo ? messages : messages.sort((a, b) => a.body.localeCompare(b.body));
  }

  async bodies(way?: Way, seconds?: number | null, limit?: number): Promise<string> {
    return (await this.receive(way, seconds, limit)).map((row) => row.body).join('');
  }

  async handles(seconds?: number, limit?: number): Promise<string[]> {
    return (await this.receive(receives.SQL, seconds, limit)).map((row) => row.receipt_handle);
  }

  /** Returns whether the way has accepted all of the handles, or none. Anything else is an error. */
  async accepts(way: Way, handles: string[] | string, seconds = 0): Promise<boolean> {
    try {
      const answers = new Set((await this.run(way, handles, seconds)).map((row) => row.done));
      if (answers.size !== 1) {
        throw new Error(`Expected one answer for all handles, but got [${[...answers]}].`);
      }
      return answers.has(true);
    } catch (error) {
      if (/^TQ0(07|08|12)$/.test(`${(error as DatabaseError).code}`)) {
        return false;
      }
      throw error;
    }
  }

  /** Returns the number of messages that the queue reports, which it does not count from its rows. */
  async count(): Promise<number> {
    const [{ count }] = await this.run(
      `select (visible + in_flight + delayed)::integer as count
      from trunkline.queues, trunkline._queue_counts(id, null) where name = $1`,
    );
    return count;
  }

  /** Returns the rows of the queue's messages. */
  stored() {
    return this.run(
      `select * from trunkline.messages where queue_id = (select id from trunkline.queues where name = $1) order by id`,
    );
  }

  /** Lets time pass, by moving what the queue has stored into the past. */
  async pass(seconds: number): Promise<void> {
    const updates = Object.entries({
      messages: ['visible_at', 'sent_at', 'received_at', 'first_received_at'],
      ...(this.isFifo && {
        message_groups: ['visible_at'],
        deduplications: ['expires_at'],
        receive_attempts: ['visible_at', 'expires_at'],
      }),
    }).map(
      ([table, columns]) => `${table} as (
        update trunkline.${table} set ${columns.map((column) => `${column} = ${column} - $2::interval`)}
        where queue_id = (select id from trunkline.queues where name = $1)
      )`,
    );
    await this.run(`with ${updates} select`, seconds);
  }
}
