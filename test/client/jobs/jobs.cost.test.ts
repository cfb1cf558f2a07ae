import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { runLength } from '../../support/run-length.ts';
import { openSession } from '../../support/sessions.ts';
import { jobHarness } from './job-harness.ts';

const database = useDatabase();
const { pool } = database;
const { trunkline, deploy, start } = jobHarness(database);

/** Returns the fewest pages of several calls, which leaves out the catalog and the growth of tables. */
async function pages(call: string, values: unknown[]): Promise<number> {
  const session = await openSession(database);
  const counts: number[] = [];
  for (let round = 0; round < 4; round += 1) {
    await session.query('begin');
    counts.push(await pagesOf(session, call, values));
    await session.query('rollback');
  }
  return Math.min(...counts);
}

async function pagesOfLastFailure(name: string): Promise<number> {
  await trunkline.sendMessage({ queueName: name, messageBody: '{}' });
  const { receiptHandle } = await start({ name });
  return await pages(`trunkline.fail_message($1, $2, 'a')`, [name, receiptHandle]);
}

it('dead-letters a job without a hook in as many pages as any other message', async () => {
  const [hookless, hooked] = [
    await deploy({ attempts: 1 }),
    await deploy({ attempts: 1, onFailed() {} }),
  ];
  const RedrivePolicy = { deadLetterTargetArn: 'failed-jobs', maxReceiveCount: 1 };
  await trunkline.createQueue({ queueName: 'plain', attributes: { RedrivePolicy } });
  const plain = await pagesOfLastFailure('plain');
  // Only the job's dead letter draws a new id, because its retention restarts.
  expect(await pagesOfLastFailure(hookless.name)).toBeLessThanOrEqual(plain + 1);
  expect(await pagesOfLastFailure(hooked.name)).toBeGreaterThan(plain + 1);
});

it('reads a key with one lookup to deliver its job', async () => {
  async function pagesOfReceives(options: { key?: string }): Promise<[number, number]> {
    const job = await deploy();
    await job.send(1, options);
    const receive = () => pages('(select count(*) from trunkline.receive_message($1))', [job.name]);
    const first = await receive();
    await start(job, 0);
    return [first, await receive()];
  }
  const [first, again] = await pagesOfReceives({});
  const [keyedFirst, keyedAgain] = await pagesOfReceives({ key: 'key' });
  for (const extra of [keyedFirst - first, keyedAgain - again]) {
    expect(extra).toBeGreaterThan(0);
    expect(extra).toBeLessThanOrEqual(4);
  }
});

it('reads no key for the first delivery of a keyed message that is no job', async () => {
  const RedrivePolicy = { deadLetterTargetArn: 'failed-jobs', maxReceiveCount: 5 };
  const counts: number[] = [];
  for (const call of [`send_message($1, 'a')`, `send_keyed_message($1, 'key', 'a')`]) {
    const queueName = `no-job-${counts.length}`;
    await trunkline.createQueue({ queueName, attributes: { RedrivePolicy } });
    await pool.query(`select trunkline.${call}`, [queueName]);
    counts.push(await pages('(select count(*) from trunkline.receive_message($1))', [queueName]));
  }
  expect(counts[1]).toBeLessThanOrEqual(Number(counts[0]));
});

it('sends a busy key in as many pages under an old snapshot', async () => {
  const job = await deploy();
  const send = `trunkline._send_keyed_job('${job.name}', 'key', '{}', 60, null, null, null, null)`;
  const sendMany = (times: number) =>
    pool.query(`do $$ begin for n in 1..${times} loop perform ${send}; commit; end loop; end $$`);
  const snapshot = await openSession(database);
  await snapshot.query('begin isolation level repeatable read; select');
  await sendMany(500);
  const before = await pages(send, []);
  await sendMany(2_500);
  expect(await pages(send, [])).toBeLessThan(before * 1.3);
});

it('keeps one run for each of thousands of schedules, at a few pages for each omitted run', async () => {
  const count = runLength({ quick: 2_500, full: 10_000 });
  const job = await deploy();
  await pool.query(
    `select count(trunkline._schedule_job($1, 'job:' || $1 || ':' || n, n::text, '{}', '0 8 * * *', 'UTC'))
    from generate_series(1, $2) as n`,
    [job.name, count],
  );
  const session = await openSession(database);
  async function pagesOfDay(day: number): Promise<number> {
    const now = new Date(Date.now() + day * 86_400_000);
    const due = 'select from trunkline.schedules where attempt_at <= $1 limit 1';
    let total = 0;
    while ((await session.query(due, [now])).rowCount) {
      total += await pagesOf(session, 'trunkline._send_due_schedules(2000, null, $1)', [now]);
    }
    return total;
  }
  const sending = await pagesOfDay(1);
  expect(await pagesOfDay(2)).toBeLessThan(sending * 1.3);
  expect(await trunkline.getQueueAttributes({ queueName: job })).toMatchObject({
    ApproximateNumberOfMessages: String(count),
  });
});

it('reports failing schedules in as many pages, however many there are', async () => {
  const job = await deploy();
  async function pagesWith(count: number): Promise<number> {
    await pool.query(
      `select count(trunkline._schedule_job($1, 'job:' || $1 || ':' || n, n::text, '{}', '0 8 * * *', 'UTC'))
      from generate_series(1, $2) as n`,
      [job.name, count],
    );
    await pool.query(
      `update trunkline.schedules set failing_since = now(), last_error = 'a' where queue_name = $1`,
      [job.name],
    );
    return await pages('(select count(*) from trunkline.queue_problems where queue_name = $1)', [
      job.name,
    ]);
  }
  const few = await pagesWith(1);
  expect(await pagesWith(1_000)).toBeLessThan(few + 15);
});

async function fill(name: string, count: number, delaySeconds = 0): Promise<void> {
  await pool.query(
    `select count(*) from trunkline.send_message_batch($1, array_fill('{}'::text, array[$2::integer]), array_fill($3::bigint, array[$2::integer]))`,
    [name, count, delaySeconds],
  );
}

/** Sends messages, and moves them and all others of the queue to `failed-jobs`. */
async function deadLetterMany(name: string, count: number): Promise<void> {
  await fill(name, count);
  await pool.query(
    `select count(*) from trunkline.redrive_messages(
      $1, array(select message_id from trunkline.queue_messages where queue_name = $1), 'failed-jobs'
    )`,
    [name],
  );
}

it('looks for the keys of jobs without reading another page', async () => {
  const job = await deploy();
  const messageId = await job.send(1);
  await fill(job.name, 49);
  async function pagesOfReads(): Promise<number[]> {
    // Both measurements start from the same layout.
    await pool.query('vacuum full trunkline.messages, trunkline.queues, trunkline.count_deltas');
    const receive = `trunkline._receive_messages_for_consumer($1, '{}', 50, 50, 60, 'single', false)`;
    return [
      await pages('trunkline.message_status($1, $2::uuid)', [job.name, messageId]),
      await pages(`(select count(*) from ${receive})`, [job.name]),
    ];
  }
  const ofJob = await pagesOfReads();
  await pool.query('update trunkline.queues set declared_limits = null where name = $1', [
    job.name,
  ]);
  const [status, receive = 0] = await pagesOfReads();
  expect(ofJob[0]).toBe(status);
  // Only the plain queue has a quota to check.
  expect(ofJob[1]).toBeLessThanOrEqual(receive);
});

it('counts jobs in about the pages of a row of queue_backlog', async () => {
  const many = runLength({ quick: 10_000, full: 20_000 });
  const [job, other] = [await deploy(), await deploy()];
  async function expectCheap(state: string): Promise<void> {
    const row = '(select backlog from trunkline.queue_backlog as backlog where queue_name = $1)';
    const backlog = await pages(row, [job.name]);
    const counting = await pages('trunkline._count_jobs($1)', [job.name]);
    expect(counting, state).toBeLessThan(backlog * 1.2 + 30);
  }
  await expectCheap('empty');
  await fill(job.name, 1_000);
  await expectCheap('the most due jobs that are read');
  await fill(job.name, many - 1_000);
  await expectCheap('due');
  await job.clear({ phase: 'queued' });
  await expectCheap('archived');
  expect(await job.counts()).toMatchObject({ queued: 0, archived: 5_000 });
  await deadLetterMany(other.name, 10_000);
  await expectCheap('dead letters of another job');
  await fill(job.name, many, 600);
  await expectCheap('delayed');
  await expect
    .poll(
      async () => {
        await pool.query('select trunkline._advance_commit_horizon()');
        await pool.query('select trunkline._trim_archives(50000)');
        return await job.counts();
      },
      { timeout: 60_000 },
    )
    .toMatchObject({ queued: many, dead_lettered: 0, archived: many });
});

it("clears dead letters without reading other jobs' older ones", async () => {
  const [job, other] = [await deploy(), await deploy()];
  const step = () => pages(`trunkline._clear_jobs($1, 'dead_lettered', null)`, [job.name]);
  await deadLetterMany(other.name, 1);
  const none = await step();
  await deadLetterMany(job.name, 5);
  const few = await step();
  await job.clear({ phase: 'dead_lettered' });
  await deadLetterMany(other.name, 10_000);
  expect(await step()).toBeLessThan(none + 10);
  await deadLetterMany(job.name, 5);
  expect(await step()).toBeLessThan(few + 50);
});

it('finds the jobs of a group in one pass over a standard queue, and in none over a FIFO queue', async () => {
  const [job, fifo] = [await deploy(), await deploy({}, '.fifo')];
  const step = ({ name }: { name: string }) =>
    pages(`trunkline._cancel_job_group($1, 'b', null)`, [name]);
  const send = async (length: number, messageGroupId: string): Promise<void> => {
    for (const each of [job, fifo]) {
      await each.sendBatch(Array.from({ length }, String), { messageGroupId });
    }
  };
  await send(5, 'b');
  const [few, fewInFifo] = [await step(job), await step(fifo)];
  await send(5_000, 'a');
  await send(5_000, 'c');
  const pass = await pages(
    `(select count(body) from trunkline.messages where queue_id = (select id from trunkline.queues where name = $1))`,
    [job.name],
  );
  expect(await step(job)).toBeLessThan(few + 1.5 * pass);
  expect(await step(fifo)).toBeLessThan(fewInFifo + 100);
});
