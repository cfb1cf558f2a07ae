import type { Pool } from 'pg';
import { ReceiptHandleExpiredError, Trunkline } from '../../../../src/client/index.ts';
import type { Job } from './job.ts';

/** What a job has left in the database. */
interface Traces {
  /** How often its transaction has committed. */
  effects: number;
  /** The handler call whose transaction has committed. */
  committedCall: number | null;
  deadLetters: number;
}

/** What the model sends to a queue and reads from the database, on connections that no outage affects. */
export class ModeledQueue {
  readonly name: string;
  readonly #pool: Pool;
  readonly #trunkline: Trunkline<Pool>;

  constructor(pool: Pool, name: string) {
    this.name = name;
    this.#pool = pool;
    this.#trunkline = new Trunkline(pool);
  }

  async create(): Promise<void> {
    const type = this.name.endsWith('.fifo') ? { FifoQueue: true } : {};
    await this.#trunkline.createQueue({ queueName: `dead-${this.name}`, attributes: type });
    const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:dead-${this.name}`;
    await this.#trunkline.createQueue({
      queueName: this.name,
      attributes: { ...type, RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 50 } },
    });
  }

  async send(jobs: Job[]): Promise<void> {
    await this.#pool.query('insert into orders (name) select unnest($1::text[])', [namesOf(jobs)]);
    const sent = await this.#trunkline.sendMessageBatch({
      queueName: this.name,
      entries: jobs.map(({ name, lock }) => ({
        messageBody: name,
        ...(this.name.endsWith('.fifo') && { messageGroupId: lock, messageDeduplicationId: name }),
      })),
    });
    for (const [index, job] of jobs.entries()) {
      job.messageId = sent[index]?.messageId ?? '';
    }
  }

  /** Returns when each message that is still in the queue becomes visible. */
  async visibleAtMs(): Promise<Map<string, number>> {
    const { rows } = await this.#pool.query(
      `select body, visible_at from trunkline.messages
      where queue_id = (select id from trunkline.queues where name = $1)`,
      [this.name],
    );
    return new Map(rows.map((row) => [row.body, Number(row.visible_at)]));
  }

  /** Returns the receipt handle of each message whose last receive has not been answered. */
  async inFlight(): Promise<Map<string, string>> {
    const { rows } = await this.#pool.query(
      `select body, trunkline._receipt_handle(id, receipt_nonce) as handle from trunkline.messages
      where queue_id = (select id from trunkline.queues where name = $1) and receipt_nonce is not null`,
      [this.name],
    );
    return new Map(rows.map((row) => [row.body, row.handle]));
  }

  /** Stands in for the end of a visibility timeout. */
  async expire(receiptHandle: string): Promise<void> {
    try {
      await this.#trunkline.changeMessageVisibility({
        queueName: this.name,
        receiptHandle,
        visibilityTimeout: 0,
      });
    } catch (error) {
      // It may have been received again with an earlier message of its FIFO group.
      if (!(error instanceof ReceiptHandleExpiredError)) {
        throw error;
      }
    }
  }

  async traces(jobs: Job[]): Promise<Map<string, Traces>> {
    const { rows } = await this.#pool.query(
      `select name, effects, committed_call as "committedCall",
        (select count(*)::int from trunkline.messages where body = name) as "deadLetters"
      from orders where name = any ($1)`,
      [namesOf(jobs)],
    );
    return new Map(rows.map(({ name, ...traces }) => [name, traces]));
  }
}

const namesOf = (jobs: Job[]): string[] => jobs.map(({ name }) => name);
