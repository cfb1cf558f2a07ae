import * as fc from 'fast-check';
import type { Client, DatabaseError } from 'pg';
import { beforeAll, expect, it } from 'vitest';
import { advanceCommitHorizon } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { runLength } from '../../support/run-length.ts';
import { openSession } from '../../support/sessions.ts';
import { anyHistory, examples, type Step, type StepOf, stepSeconds } from './short-paths.ts';

/**
 * Each receive and delete of a history runs twice from the same state: on the general path, which is rolled back, and as
 * a caller runs it. Both must return, store, count and lock the same.
 */

const database = useDatabase();
const { pool } = database;

// The order of lanes must not be random here.
beforeAll(() =>
  pool.query(
    'create or replace function trunkline._roll(p_count integer) returns integer return p_count - 1',
  ),
);

const queueRow = '(select queue from trunkline.queues as queue where name = $1)';
const inQueues = 'queue_id in (select id from trunkline.queues where name = any ($1))';

/** Rounds times to whole steps, since the two runs read the clock at different moments. */
function rounded(value: unknown): unknown {
  const steps = (seconds: number): number => Math.round(seconds / stepSeconds);
  return JSON.parse(JSON.stringify(value), (key, field) => {
    if (typeof field === 'string' && /^\d{4}-\d\d-\d\dT/.test(field)) {
      return `${steps((Date.parse(field) - Date.now()) / 1_000)}`;
    }
    // Each run has a transaction of its own.
    if (key === 'timed_by') {
      return field !== null;
    }
    if (field !== null && key === 'timings') {
      return field.flat().map(steps).sort();
    }
    return field !== null && /^(waited|\w+_time)$/.test(key) ? steps(Number(field)) : field;
  });
}

let lastNumber = 0;

class History {
  readonly #names = [`queue-${++lastNumber}`, `dead-${lastNumber}`] as const;
  readonly #handles: Record<string, string[]> = {};
  readonly #session: Client;
  readonly #other: Client;
  #lastBody = 0;
  #isJob = false;

  constructor(session: Client, other: Client) {
    this.#session = session;
    this.#other = other;
  }

  async run(steps: readonly Step[]): Promise<void> {
    await pool.query('select trunkline.create_queue(unnest($1::text[]))', [this.#names]);
    for (const step of steps) {
      const queue = this.#names['isOfDeadLetters' in step && step.isOfDeadLetters ? 1 : 0];
      await this.#other.query('begin');
      try {
        if ('locked' in step) {
          await this.#other.query(
            `select from trunkline.messages where ${inQueues} order by id limit $2 for update`,
            [[queue], step.locked],
          );
        }
        await this.#take(step, queue);
      } finally {
        await this.#other.query('rollback');
      }
    }
  }

  async #take(step: Step, queue: string): Promise<unknown> {
    const call = (text: string, ...values: unknown[]) =>
      this.#session.query(`select trunkline.${text}`, [queue, ...values]);
    switch (step.kind) {
      case 'configure':
        return await this.#configure(step);
      case 'send':
        return await call(
          `send_message($1, rpad($2, $3, '.'), $4::bigint, $5::jsonb, 'group', null, 'trace')`,
          ++this.#lastBody,
          step.bytes,
          step.delay,
          { 'Trunkline.Priority': { DataType: 'Number', StringValue: `${step.priority}` } },
        );
      case 'replace':
        return await call(
          `send_keyed_${this.#isJob ? 'job' : 'message'}($1, 'key', $2::text, 'replace')`,
          ++this.#lastBody,
        );
      case 'cancel':
        return await call(`_cancel_keyed_job($1, 'key')`);
      case 'fail':
        return await Promise.all(
          this.#pick(queue, [step.handle]).map((handle) =>
            call(
              `fail_message($1, $2, 'error', 0) from set_config('trunkline.stack_trace', 'at', true)`,
              handle,
            ),
          ),
        );
      case 'give back':
        return await call(
          '_release_messages_for_consumer($1, $2, 0, true)',
          this.#pick(queue, [step.handle]),
        );
      case 'wait':
        return await this.#wait(step.steps * stepSeconds);
      case 'fold':
        await advanceCommitHorizon(pool);
        // Otherwise the watch could end between the two runs of a receive.
        return await pool.query(
          `update trunkline.queue_progress set watched_until = now() + interval '20 minutes' where ${inQueues}`,
          [this.#names],
        );
      case 'receive':
        return await this.#receive(step, queue);
      case 'delete':
        return await this.#delete(step, queue);
    }
  }

  async #configure(step: StepOf<'configure'>): Promise<void> {
    const [queue, dead] = this.#names;
    const { maxReceiveCount, retention } = step;
    this.#isJob = step.isJob;
    await pool.query('select trunkline.set_queue_attributes($1, $2::jsonb)', [
      queue,
      {
        MessageRetentionPeriod: retention,
        VisibilityTimeout: stepSeconds,
        RedrivePolicy: maxReceiveCount ? { deadLetterTargetArn: dead, maxReceiveCount } : '',
      },
    ]);
    await pool.query('select trunkline.set_archive_retention(unnest($1::text[]), $2::bigint)', [
      this.#names,
      step.hasArchive ? 86_400 : 0,
    ]);
    await pool.query('update trunkline.queues set declared_limits = $2 where name = $1', [
      queue,
      step.isJob ? { archiveRetentionSeconds: 86_400 } : null,
    ]);
    await pool.query(
      'update trunkline.queues set visibility_timeout_seconds = $2 where name = $1',
      [dead, stepSeconds],
    );
    await pool.query('update trunkline.settings set in_flight_limit_standard = $1', [
      step.inFlightLimit,
    ]);
  }

  /** Moves everything that the queues have stored into the past. */
  async #wait(seconds: number): Promise<void> {
    for (const [table, columns] of Object.entries({
      messages: 'visible_at sent_at received_at first_received_at',
      queue_progress:
        'visible_from given_back_from priority_from[1] priority_from[2] sampled_at watched_until',
    })) {
      const shifts = columns.split(' ').map((column) => `${column} = ${column} - $2::interval`);
      await pool.query(`update trunkline.${table} set ${shifts} where ${inQueues}`, [
        this.#names,
        seconds,
      ]);
    }
  }

  /** Returns handles by their distance from the latest, so some are stale. */
  #pick(queue: string, distances: readonly number[]): string[] {
    return [...new Set(distances)].flatMap((back) => this.#handles[queue]?.at(-1 - back) ?? []);
  }

  async #receive(step: StepOf<'receive'>, queue: string): Promise<void> {
    const { caller, limit, timeout, freeSlots, isPoll, isIsolating } = step;
    const call = {
      sql: `receive_message($1, ${limit}, ${timeout}::bigint)`,
      server: `_receive_messages(
        ${queueRow}, ${limit}, ${timeout}, (select in_flight_limit_standard from trunkline.settings)
      )`,
      single: '',
      batch: '',
    }[caller];
    const exchange = `_receive_messages_for_consumer(
      $1, ${isPoll ? 'null' : `'{}'`}, ${limit}, ${freeSlots}, ${timeout}, '${caller}', ${isIsolating}
    )`;
    let handles: string[] = [];
    const receive = async (): Promise<unknown> => {
      const { rows } = await this.#session.query(`select * from trunkline.${call || exchange}`, [
        queue,
      ]);
      handles = rows.flatMap(({ receipt_handle }) => receipt_handle ?? []);
      const { rowCount } = await this.#session.query(
        `select from trunkline.messages
        where ${inQueues} and trunkline._receipt_handle(id, receipt_nonce) = any ($2)`,
        [[queue], handles],
      );
      expect(rowCount).toBe(handles.length);
      return rows.map(({ receipt_handle, body, report, ...row }) => ({
        ...row,
        body: body?.slice(0, 9),
        // The library reads a missing member of the report as an empty one.
        report: Object.entries(JSON.parse(report ?? '{}'))
          .filter(([, value]) => value !== null && value !== false && `${value}` !== '')
          .sort(),
      }));
    };
    await this.#compare(step.isolation, receive, async () => {
      // The flag alone changes nothing but the path.
      await this.#session.query(
        'update trunkline.queues set has_noisy_groups = true where name = $1',
        [queue],
      );
      return await receive();
    });
    this.#handles[queue] = [...(this.#handles[queue] ?? []), ...handles];
  }

  async #delete(step: StepOf<'delete'>, queue: string): Promise<void> {
    const handles = this.#pick(queue, step.handles);
    const results = Object.fromEntries(
      handles.map((handle) => [handle, handle.padEnd(step.resultBytes)]),
    );
    const run = async (call: string, given: string[]): Promise<(string | boolean)[]> => {
      await this.#session.query(`select set_config('trunkline.job_results', $1, true)`, [
        step.resultBytes > 0 ? results : '',
      ]);
      const { rows } = await this.#session.query(`select trunkline.${call} as all`, [queue, given]);
      return rows[0].all.slice(0, handles.length);
    };
    const ofServer = `_delete_messages(${queueRow}, $2, p_is_autocommit => true)`;
    // The server's delete of several messages locks them, and archives them with _archive_messages.
    const general = () => run(ofServer, [...handles, 'invalid', 'invalid']);
    if (step.isServer) {
      await this.#compare(step.isolation, () => run(ofServer, handles), general);
    } else {
      // It would wait for the locks.
      await this.#other.query('rollback; begin');
      await this.#compare(
        step.isolation,
        () => run('delete_message_batch_or_ignore($1, $2)', handles),
        async () => (await general()).map((outcome) => outcome === 'deleted'),
      );
    }
  }

  async #compare(
    isolation: string,
    short: () => Promise<unknown>,
    general: () => Promise<unknown>,
  ): Promise<void> {
    const expected = await this.#effectsOf(isolation, general, 'rollback');
    expect(await this.#effectsOf(isolation, short, 'commit')).toEqual(expected);
  }

  async #effectsOf(isolation: string, work: () => Promise<unknown>, end: string): Promise<unknown> {
    await this.#session.query(`begin isolation level ${isolation}`);
    try {
      const returned = await work();
      const { rows: stored } = await this.#session.query(
        `select
          array(
            select to_jsonb(message) - '{id, receipt_nonce, body}'::text[] || jsonb_build_object(
              'body', md5(body),
              'hasNonce', trunkline._is_receipt_nonce(
                (select receipt_key from trunkline.queues where id = queue_id), id, receipt_nonce
              ) and substring(receipt_nonce from 6 for 3) = trunkline._message_mark(message_id)
            )
            from trunkline.messages as message where ${inQueues} order by message_id
          ) as messages,
          array(
            select to_jsonb(entry) || jsonb_build_object(
              'body', md5(body), 'result', md5(result),
              'waiting_time', extract(epoch from waiting_time), 'processing_time', extract(epoch from processing_time)
            )
            from trunkline.archive_entries as entry
            where archive_id in (select archive_id from trunkline.queues where name = any ($1))
            order by message_id
          ) as archive,
          array(
            select to_jsonb(delta) - 'id' from trunkline.count_deltas as delta
            where ${inQueues} and xmin = pg_current_xact_id()::xid order by id
          ) as deltas`,
        [this.#names],
      );
      const { rows: unlocked } = await pool.query(
        `select id from trunkline.messages where ${inQueues} order by id for update skip locked`,
        [this.#names],
      );
      return rounded({ returned, stored, unlocked });
    } catch (error) {
      if ((error as DatabaseError).code !== 'TQ002') {
        throw error;
      }
      return 'too many in flight';
    } finally {
      await this.#session.query(end);
    }
  }
}

it('receives and deletes on the short paths as on the general ones', {
  timeout: 300_000,
}, async () => {
  const [session, other] = [await openSession(database), await openSession(database)];
  // A statement that fails to skip a locked row would otherwise hang until the test times out.
  await session.query(`set lock_timeout = '2s'`);
  await fc.assert(
    fc.property(anyHistory, (steps) => new History(session, other).run(steps)),
    {
      numRuns: examples.length + runLength({ quick: 10, full: 150 }),
      examples: examples.map((steps) => [steps]),
      endOnFailure: true,
    },
  );
});

it.each([
  ['a plain queue', 'delay_seconds = 0', ['_claim_plainly', '_deliver_plainly']],
  ['a limit', 'max_in_flight = 5', ['_claim_messages']],
  ['a limit per group', 'max_in_flight_per_group = 5', ['_claim_messages']],
  ['a rate', 'max_per_second = 100', ['_claim_messages']],
  ['paused groups', 'has_group_pauses = true', ['_claim_messages']],
  ['noisy groups', 'has_noisy_groups = true', ['_claim_messages']],
])('takes only one path for %s', async (_, change, functions) => {
  const session = await openSession(database);
  await session.query(
    `set track_functions = 'pl';
    begin;
    update trunkline.settings set in_flight_limit_standard = default;
    select trunkline.create_queue('chosen');
    update trunkline.queues set ${change} where name = 'chosen';
    select trunkline.send_message_batch('chosen', array['a', 'b']);
    select trunkline.delete_message('chosen', receipt_handle) from trunkline.receive_message('chosen');
    select trunkline._receive_messages_for_consumer('chosen', null, 1, 1, 30, 'single', false)`,
  );
  const { rows } = await session.query(
    `select funcname, calls::integer from pg_stat_xact_user_functions
    where funcname in ('_claim_messages', '_claim_plainly', '_deliver_plainly', '_delete_messages')
    order by funcname`,
  );
  expect(rows).toEqual(functions.map((funcname) => ({ funcname, calls: 2 })));
});

it("takes the short path for a transactional handler's delete, unless a cancel is open", async () => {
  const [session, other] = [await openSession(database), await openSession(database)];
  await pool.query(`select trunkline.create_queue('handled');
    select trunkline.send_message_batch('handled', array['a', 'b'])`);
  const { rows: held } = await pool.query(`select * from trunkline.receive_message('handled', 2)`);
  const remove = (index: number) =>
    session.query(`select trunkline.delete_message('handled', $1)`, [held[index].receipt_handle]);
  await session.query(
    `set track_functions = 'pl'; set lock_timeout = '5s'; begin; set local trunkline.yield_to_cancels = on`,
  );
  await remove(0);
  const { rows } = await session.query(
    `select funcname from pg_stat_xact_user_functions
    where funcname in ('_try_delete_message', '_delete_messages')`,
  );
  expect(rows).toEqual([{ funcname: '_try_delete_message' }]);

  await other.query('begin');
  await other.query(`select trunkline.cancel_messages('handled', array[$1::uuid])`, [
    held[1].message_id,
  ]);
  await expect(remove(1)).rejects.toMatchObject({ code: '55TQ1' });
});
