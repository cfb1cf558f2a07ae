import { randomUUID } from 'node:crypto';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  advanceCommitHorizon,
  expireMessages,
  reapQueueTombstones,
} from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { runLength } from '../../support/run-length.ts';
import { type Connection, openSession } from '../../support/sessions.ts';
import { call, receive, send } from '../../support/sql-api-calls.ts';
import { onlyItem } from '../../support/values.ts';
import {
  type Outcomes,
  outcomeNames,
  outcomesOf,
  type SamplePosition,
  sampleSince,
} from './reports.ts';

/**
 * Random traffic on two queues that share a dead-letter queue, with maintenance at random moments. The expected numbers
 * come from the results of the calls and from the stored messages, never from the counters.
 */

const database = useDatabase();
const { pool } = database;

const weights = {
  send: 8,
  duplicate: 1,
  keyed: 2,
  cancel: 1,
  publish: 1,
  schedule: 1,
  rollBack: 1,
  open: 1,
  commit: 1,
  delete: 4,
  deleteBatch: 2,
  fail: 6,
  release: 1,
  abandon: 3,
  giveUp: 3,
  discard: 1,
  redrive: 2,
  expire: 1,
  purge: 1,
  recreate: 1,
  fold: 5,
  reap: 2,
  sample: 4,
  merge: 1,
};
type Action = keyof typeof weights;

const steps = fc.array(
  fc.record({
    action: fc.oneof(
      ...Object.entries(weights).map(([action, weight]) => ({
        weight,
        arbitrary: fc.constant(action as Action),
      })),
    ),
    queue: fc.nat(2),
    count: fc.integer({ min: 1, max: 3 }),
  }),
  { minLength: 120, maxLength: 120 },
);

let nowMs = Date.UTC(2040, 0);

class World {
  readonly #isFifo: boolean;
  readonly #hasArchive: boolean;
  readonly #session: Connection;
  readonly #names: string[];
  readonly #deadLetterQueue: string;
  readonly #expected = new Map<string, Outcomes>();
  #position: SamplePosition | undefined;
  /** The queue to which the open transaction has sent a message. */
  #uncommitted: string | undefined;

  constructor(isFifo: boolean, hasArchive: boolean, session: Connection) {
    this.#isFifo = isFifo;
    this.#hasArchive = hasArchive;
    this.#session = session;
    this.#names = [0, 1, 2].map(() => `${randomUUID()}${isFifo ? '.fifo' : ''}`);
    this.#deadLetterQueue = this.#names[0] as string;
  }

  async start(): Promise<void> {
    for (const name of this.#names) {
      this.#expected.set(name, Object.fromEntries(outcomeNames.map((key) => [key, 0])) as Outcomes);
      await this.#create(name);
    }
    const topic = this.#deadLetterQueue;
    const attributes = JSON.stringify(this.#isFifo ? { FifoTopic: true } : {});
    await pool.query('select trunkline.create_topic($1, $2::jsonb)', [topic, attributes]);
    await this.#subscribe();
  }

  async run(action: Action, queue: number, count: number): Promise<void> {
    const name = this.#names[queue] as string;
    const add = (outcome: keyof Outcomes, number = 1) => this.#add(name, outcome, number);
    switch (action) {
      case 'send':
        for (let sent = 0; sent < count; sent += 1) {
          await send(pool, name, 'a', this.#sendOptions());
        }
        return add('sent', count);
      case 'duplicate': {
        const options = this.#sendOptions();
        await send(pool, name, 'a', options);
        await send(pool, name, 'a', options);
        return add('sent', this.#isFifo ? 1 : 2);
      }
      case 'keyed':
        if (!this.#isFifo) {
          const given = { message_key: 'key', on_conflict: count > 1 ? 'replace' : 'keep' };
          const { outcome } = onlyItem(
            await call<{ outcome: string }>(pool, 'send_keyed_message', {
              queue_name: name,
              message_body: 'a',
              ...given,
            }),
          );
          add('sent', Number(outcome === 'sent'));
        }
        return;
      case 'cancel':
        if (!this.#isFifo) {
          await this.#countLeaving('discarded', () =>
            call(pool, 'cancel_keyed_message', { queue_name: name, message_key: 'key' }),
          );
        }
        return;
      case 'publish':
        await call(pool, 'publish', {
          topic_name: this.#deadLetterQueue,
          message: 'a',
          ...this.#sendOptions(),
        });
        for (const subscriber of this.#names.slice(1)) {
          this.#add(subscriber, 'sent', 1);
        }
        return;
      case 'schedule':
        await call(pool, 'create_schedule', {
          schedule_name: randomUUID(),
          queue_name: name,
          message_body: 'a',
          send_at: new Date(Date.now() + 60_000),
          message_group_id: this.#sendOptions().message_group_id,
        });
        await pool.query(`select trunkline.send_schedule_now(name) from trunkline.schedules`);
        await pool.query('delete from trunkline.schedules');
        return add('sent');
      case 'rollBack':
        if (this.#uncommitted === undefined) {
          await this.#session.query('begin');
          await send(this.#session, name, 'a', this.#sendOptions());
          for (const { receipt_handle } of await receive(this.#session, name)) {
            const failure = { queue_name: name, receipt_handle, error: 'x' };
            await call(this.#session, 'fail_message', failure);
          }
          await this.#session.query('rollback');
        }
        return;
      case 'open':
        if (this.#uncommitted === undefined) {
          await this.#session.query('begin');
          await send(this.#session, name, 'a', this.#sendOptions());
          this.#uncommitted = name;
        }
        return;
      case 'commit':
        return await this.#commit();
      case 'delete':
        for (const receipt_handle of await this.#receive(name, count)) {
          await call(pool, 'delete_message', { queue_name: name, receipt_handle });
          add('deleted');
        }
        return;
      case 'deleteBatch': {
        const handles = await this.#receive(name, 3);
        // The server's deletes take the path with `p_is_autocommit`.
        await pool.query(
          `select trunkline.${this.#isFifo ? '_delete_fifo_messages' : '_delete_messages'}(queue, $2, $3)
          from trunkline.queues as queue where name = $1`,
          [name, handles, count === 1],
        );
        return add('deleted', handles.length);
      }
      case 'fail':
        for (const receipt_handle of await this.#receive(name, count)) {
          const failure = { queue_name: name, receipt_handle, error: 'x', retry_in_seconds: 0 };
          const [result] = await call<{ fail_message: string }>(pool, 'fail_message', failure);
          add('failed');
          add('dead_lettered', Number(result?.fail_message === 'dead_lettered'));
          // The handle is stale now.
          await call(pool, 'fail_message', failure);
        }
        return;
      case 'release':
        for (const receipt_handle of await this.#receive(name, count)) {
          await call(pool, 'release_message', { queue_name: name, receipt_handle });
        }
        return;
      case 'abandon':
        await this.#receive(name, count, 0);
        return;
      case 'giveUp':
        for (const receipt_handle of queue === 0 ? [] : await this.#receive(name, count)) {
          await call(pool, 'dead_letter_message', {
            queue_name: name,
            receipt_handle,
            reason: 'x',
          });
          add('failed');
          add('dead_lettered');
        }
        return;
      case 'discard':
        return await this.#countLeaving('discarded', () =>
          this.#repair('discard_messages', name, count),
        );
      case 'redrive':
        return await this.#repair('redrive_messages', this.#deadLetterQueue, count);
      case 'expire':
        await pool.query(
          `update trunkline.messages set sent_at = sent_at - interval '11 years'
          where queue_id = (select id from trunkline.queues where name = $1)`,
          [name],
        );
        return await this.#countLeaving('expired', () => expireMessages(pool, 1_000));
      case 'purge':
        await this.#commitIfBlocking();
        await call(pool, 'purge_queue', { queue_name: name });
        return;
      case 'recreate':
        await this.#commitIfBlocking();
        await call(pool, 'delete_queue', { queue_name: name });
        if (count === 1) {
          await this.#sample(60);
        }
        await this.#create(name);
        return await this.#subscribe();
      case 'fold':
        await advanceCommitHorizon(pool);
        await advanceCommitHorizon(pool);
        return;
      case 'reap':
        while ((await reapQueueTombstones(pool, 1_000)) > 0) {}
        return;
      case 'sample':
        return await this.#sample([60, 1_500, 40_000][count - 1] as number);
      case 'merge':
        await pool.query('select trunkline._reap_statistics($1, $2)', [
          10 ** count,
          new Date(nowMs),
        ]);
        return;
    }
  }

  async checkDeadLetters(): Promise<void> {
    const { rows } = await pool.query(
      `select
        dead_letters::integer as reported,
        coalesce(trunkline._dead_letters_by_source(target.id) ->> queue_name, '0')::integer as listed,
        (
          select count(*)::integer from trunkline.messages
          where queue_id = target.id and split_part(dead_letter_source_arn, ':', 6) = queue_name
        ) as stored
      from trunkline.queue_backlog, trunkline.queues as target
      where queue_name = any ($1) and target.name = $2`,
      [this.#names.slice(1), this.#deadLetterQueue],
    );
    expect(rows).toHaveLength(2);
    for (const { reported, listed, stored } of rows) {
      expect({ reported, listed }).toEqual({ reported: stored, listed: stored });
    }
  }

  async finish(): Promise<void> {
    await this.#commit();
    await expect
      .poll(
        async () => {
          await advanceCommitHorizon(pool);
          return (await pool.query('select from trunkline.count_deltas')).rowCount;
        },
        { interval: 5 },
      )
      .toBe(0);
    await this.#sample(60);
    await this.#checkHistory();
    for (const name of this.#names) {
      await call(pool, 'delete_queue', { queue_name: name });
    }
    await this.#sample(3 * 86_400);
    let reaped: unknown;
    while (reaped !== '0') {
      const statement = 'select trunkline._reap_statistics(2000, $1) as reaped';
      reaped = (await pool.query(statement, [new Date(nowMs)])).rows[0].reaped;
    }
    await this.#checkHistory();
  }

  async #checkHistory(): Promise<void> {
    for (const name of this.#names) {
      expect(await outcomesOf(pool, name)).toEqual(this.#expected.get(name));
    }
    const overlapping = await pool.query(
      `select *
      from (
        select *, lag(sampled_at) over (partition by queue_name order by sampled_at) as previous_at
        from trunkline.queue_history
        where queue_name = any ($1)
      ) as history
      where sampled_at = previous_at or sampled_at - elapsed < previous_at
        or least(sent, deleted, failed, dead_lettered, expired, discarded) < 0`,
      [this.#names],
    );
    expect(overlapping.rows).toEqual([]);
  }

  async #sample(seconds: number): Promise<void> {
    nowMs += seconds * 1_000;
    this.#position = await sampleSince(pool, this.#position, new Date(nowMs));
  }

  async #create(name: string): Promise<void> {
    const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${this.#deadLetterQueue}`;
    const attributes = {
      ...(this.#isFifo && { FifoQueue: true }),
      ...(name !== this.#deadLetterQueue && {
        RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 2 },
      }),
    };
    await call(pool, 'create_queue', { queue_name: name, attributes: JSON.stringify(attributes) });
    if (this.#hasArchive) {
      await pool.query('select trunkline.set_archive_retention($1, 86400)', [name]);
    }
  }

  async #subscribe(): Promise<void> {
    for (const name of this.#names.slice(1)) {
      await pool.query('select trunkline.subscribe($1, $2)', [this.#deadLetterQueue, name]);
    }
  }

  #sendOptions(): { message_group_id?: string; message_deduplication_id?: string } {
    return this.#isFifo
      ? { message_group_id: randomUUID(), message_deduplication_id: randomUUID() }
      : {};
  }

  #add(name: string, outcome: keyof Outcomes, number: number): void {
    (this.#expected.get(name) as Outcomes)[outcome] += number;
  }

  async #commit(): Promise<void> {
    if (this.#uncommitted !== undefined) {
      await this.#session.query('commit');
      this.#add(this.#uncommitted, 'sent', 1);
      this.#uncommitted = undefined;
    }
  }

  /** A send to a standard queue does not delay a purge, and commits afterwards under the former id. */
  async #commitIfBlocking(): Promise<void> {
    if (this.#isFifo) {
      await this.#commit();
    }
  }

  /** Returns receipt handles. A receive dead-letters the exhausted messages that it meets. */
  async #receive(name: string, count: number, timeout = 600): Promise<string[]> {
    const options = { max_number_of_messages: count, visibility_timeout: timeout };
    let handles: string[] = [];
    await this.#countLeaving('dead_lettered', async () => {
      handles = (await receive(pool, name, options)).map((message) => message.receipt_handle);
    });
    return handles;
  }

  async #repair(repair: string, name: string, count: number): Promise<void> {
    await pool.query(
      `select trunkline.${repair}($1, array_agg(message_id))
      from (
        select message_id from trunkline.queue_messages
        where queue_name = $1 and ($3 or dead_letter_queue_source_arn is not null)
        limit $2
      ) as chosen
      having count(*) > 0`,
      [name, count, repair === 'discard_messages'],
    );
  }

  /** Attributes to an outcome whatever leaves the queues during a call. */
  async #countLeaving(outcome: keyof Outcomes, work: () => Promise<unknown>): Promise<void> {
    const sizes = async () => {
      const { rows } = await pool.query<{ name: string; size: number }>(
        `select name, (select count(*)::integer from trunkline.messages where queue_id = queue.id) as size
        from trunkline.queues as queue where name = any ($1) order by name`,
        [this.#names],
      );
      return rows;
    };
    const before = await sizes();
    await work();
    for (const [index, { name, size }] of (await sizes()).entries()) {
      this.#add(name, outcome, Math.max((before[index]?.size ?? 0) - size, 0));
    }
  }
}

it.each([
  { kind: 'standard', hasArchive: false },
  { kind: 'standard', hasArchive: true },
  { kind: 'FIFO', hasArchive: false },
])(
  'counts the outcomes and dead letters of $kind queues (archive: $hasArchive)',
  async (variant) => {
    await pool.query('update trunkline.settings set purge_cooldown_seconds = 0');
    const session = await openSession(database);
    await fc.assert(
      fc.property(steps, async (history) => {
        const world = new World(variant.kind === 'FIFO', variant.hasArchive, session);
        await world.start();
        for (const { action, queue, count } of history) {
          await world.run(action, queue, count);
          await world.checkDeadLetters();
        }
        await world.finish();
      }),
      { numRuns: runLength({ quick: 2, full: 25 }), endOnFailure: true },
    );
  },
  600_000,
);
