import type { ClientBase } from 'pg';
import { describe, expect, it } from 'vitest';
import { jobHarness } from '../../client/jobs/job-harness.ts';
import { advanceCommitHorizon } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';

const database = useDatabase();
const { pool } = database;
// Only a job's queue has no in-flight limit, whose counts depend on the age of a sample.
const { deploy } = jobHarness(database);

/** Reading this many messages takes more than twice the budget. */
const waiting = 3_000;
const budget = 200;

/** Gives each message a group of its own, so that none blocks another in a FIFO queue. */
async function send(name: string, count: number, delaySeconds: number | null = null) {
  await pool.query(
    `select count(*)
    from (select array_agg(gen_random_uuid()::text) as ids from generate_series(1, $2)) as given,
      trunkline.send_message_batch(
        $1, array_fill(to_json(repeat('.', 500))::text, array[$2]), array_fill($3::bigint, array[$2]),
        message_group_ids => ids, message_deduplication_ids => case when $1 like '%.fifo' then ids end
      )`,
    [name, count, delaySeconds],
  );
}

async function receive(name: string, count: number): Promise<string[]> {
  const { rows } = await pool.query(
    'select receipt_handle from trunkline.receive_message($1, $2, 600)',
    [name, count],
  );
  return rows.map((row) => row.receipt_handle);
}

/** Fills a queue with messages that all wait, for a retry or for their delay. */
async function addWaiting(name: string, reason: 'retry' | 'delay'): Promise<void> {
  await send(name, waiting, reason === 'delay' ? 900 : null);
  for (let count = 0; reason === 'retry' && count < waiting; count += 1_000) {
    const handles = await receive(name, 1_000);
    await pool.query('select trunkline.release_message_batch($1, $2, 7200)', [name, handles]);
  }
  await advanceCommitHorizon(pool);
  await pool.query('call trunkline.run_maintenance()');
  await pool.query('vacuum analyze');
}

function pagesOfPoll(session: ClientBase, name: string): Promise<number> {
  return pagesOf(session, 'from trunkline.receive_message($1, 1, 600)', [name]);
}

function pagesOfChecks(session: ClientBase, name: string): Promise<number> {
  return pagesOf(
    session,
    `trunkline._report_reached_limit(queue.id, now())
    from trunkline._find_queue($1, 'any') as queue, trunkline._check_due_messages(array[queue.id])`,
    [name],
  );
}

async function setLimits(name: string, limits: string): Promise<void> {
  await pool.query(`select trunkline.set_queue_limits($1, ${limits})`, [name]);
}

/** A session's first calls also read the catalog, so this makes them on a small queue of the same kind. */
async function openWarmSession(suffix: string): Promise<ClientBase> {
  const session = await openSession(database);
  const { name: other } = await deploy({}, suffix);
  await send(other, 3);
  await setLimits(other, 'max_in_flight => 100, max_per_second => 100');
  for (let count = 0; count < 6; count += 1) {
    await pagesOfPoll(session, other);
    await pagesOfChecks(session, other);
  }
  return session;
}

describe.each([
  ['retry', 'standard', ''],
  ['retry', 'FIFO', '.fifo'],
  ['delay', 'standard', ''],
] as const)('Beside messages that wait for a %s in a %s queue', (reason, _, suffix) => {
  it('a new limit costs no empty poll a search, and only the first other one', async () => {
    const { name } = await deploy({}, suffix);
    await addWaiting(name, reason);
    const session = await openWarmSession(suffix);
    await pagesOfPoll(session, name);
    const allowed = (await pagesOfPoll(session, name)) + budget;
    async function expectCheapPolls(when: string): Promise<void> {
      for (let count = 0; count < 2; count += 1) {
        expect(await pagesOfPoll(session, name), when).toBeLessThan(allowed);
      }
    }

    for (const limits of [
      'max_per_second => 1000',
      'max_in_flight => 100',
      'max_in_flight => 200',
      'max_in_flight => null, max_per_second => null',
      'max_in_flight => 100',
      'max_in_flight => null',
    ]) {
      await setLimits(name, limits);
      await expectCheapPolls(limits);
    }

    const sender = await openSession(database);
    await sender.query('begin');
    await sender.query(`select trunkline.send($1, '{}')`, [(await deploy()).name]);
    await send(name, 20);
    const handles = await receive(name, 5);
    await setLimits(name, 'max_in_flight => 3');
    expect(await receive(name, 1)).toEqual([]);
    await expectCheapPolls('at the limit');
    expect(await pagesOfChecks(session, name)).toBeLessThan(budget);

    await pool.query('select trunkline.delete_message_batch($1, $2)', [name, handles]);
    await expectCheapPolls('below the limit');
    await setLimits(name, 'max_in_flight => 5');
    await expectCheapPolls('below a raised limit');
    expect(await receive(name, 10)).toHaveLength(1);
    await sender.query('rollback');
  });
});
