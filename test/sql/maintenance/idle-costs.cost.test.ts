import type { PoolClient } from 'pg';
import { beforeAll, describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';

/**
 * What the background work costs while nothing is to do, in pages of the buffer cache that it touches: the same on any
 * machine, and not allowed to grow with the number of queues. A transaction that has no id has written nothing and
 * locked no row.
 */

const database = useDatabase();
const { pool } = database;

const services = {
  'forgetting deduplication ids': 'trunkline._reap_deduplications(40)',
  'forgetting FIFO history': 'trunkline._reap_fifo_history(2000)',
  'forgetting FIFO history from where it stopped':
    'trunkline._reap_fifo_history(2000, clock_timestamp())',
  'expiring messages': 'trunkline._expire_messages(2000)',
  'looking for work': 'trunkline._look_for_work()',
  'finishing receives': 'trunkline._finish_receive()',
  'finding noisy groups': 'trunkline._queues_to_examine()',
  'sampling statistics': `trunkline._sample_statistics(
    clock_timestamp() - interval '1 minute',
    (select horizon_delta_id from trunkline.commit_horizon),
    (select max(id) from trunkline.queues)
  )`,
  'forgetting statistics': 'trunkline._reap_statistics(2000)',
};

const lookForTransfers = 'trunkline._queues_to_forward()';
const lookAt500 = `trunkline._check_due_messages(array(select id from trunkline.queues limit 500))`;

let lastQueue = 0;

/** Queues as they are when their messages came and went some days ago; half of them FIFO queues. */
async function addQueues(count: number): Promise<void> {
  await pool.query(
    `with created as (
      insert into trunkline.queues (account_id, name, is_fifo)
      select '000000000000', 'queue-' || number || case when number % 2 = 0 then '.fifo' else '' end, number % 2 = 0
      from generate_series($1::integer, $2) as number
      returning id
    )
    insert into trunkline.queue_progress (queue_id, added, removed, visible_from)
    select id, 5, 5, clock_timestamp() from created`,
    [lastQueue + 1, lastQueue + count],
  );
  lastQueue += count;
  await pool.query('truncate trunkline.queue_statistics');
  await pool.query(
    `select trunkline._sample_statistics(p_now => clock_timestamp() - interval '10 minutes')`,
  );
}

/** Puts a message into each of so many queues, where it stays. */
async function addMessages(queues: number): Promise<void> {
  await pool.query(
    `with stored as (
      insert into trunkline.messages (queue_id, id, visible_at, sent_at, message_id, sender_id, body)
      select queue.id, nextval('trunkline.messages_id_seq'), moment.past, moment.past, gen_random_uuid(), 'sender', 'body'
      from (select id from trunkline.queues where not is_fifo order by id limit $1) as queue
      cross join (select clock_timestamp() - interval '1 hour' as past) as moment
      returning queue_id
    )
    update trunkline.queue_progress as progress
    set added = added + 1, visible_from = '-infinity'
    from stored
    where progress.queue_id = stored.queue_id`,
    [queues],
  );
  await pool.query('truncate trunkline.queue_statistics');
  await pool.query(
    `select trunkline._sample_statistics(p_now => clock_timestamp() - interval '10 minutes')`,
  );
}

/** Without what it takes to make the plans, which the first call does. */
async function pagesOfRepeated(session: PoolClient, call: string): Promise<number> {
  await pagesOf(session, call);
  return await pagesOf(session, call);
}

async function pagesOfAll(): Promise<Record<string, number>> {
  const session = await pool.connect();
  try {
    const pages: Record<string, number> = {};
    for (const [name, call] of Object.entries(services)) {
      pages[name] = await pagesOfRepeated(session, call);
    }
    return pages;
  } finally {
    // So that the next ones do not go by plans that were made for other contents.
    session.release(true);
  }
}

let few: Record<string, number>;
let many: Record<string, number>;
let withMessages: Record<string, number>;
const queuesWithMessages = 200;

beforeAll(async () => {
  await addQueues(20);
  few = await pagesOfAll();
  await addQueues(2_000);
  many = await pagesOfAll();
  await addMessages(queuesWithMessages);
  withMessages = await pagesOfAll();
});

describe.each(Object.keys(services))('Background service %s', (name) => {
  it('touches no more pages for 2 000 queues with nothing to do', () => {
    // Indexes have a level more.
    expect(many[name]).toBeLessThanOrEqual(Number(few[name]) + 8);
  });

  it('touches some pages for each queue with messages at most', () => {
    expect(withMessages[name]).toBeLessThanOrEqual(Number(many[name]) + 18 * queuesWithMessages);
  });
});

it('touches a few pages for each queue in a due check of 500 queues', async () => {
  const session = await pool.connect();
  try {
    expect(await pagesOfRepeated(session, lookAt500)).toBeLessThanOrEqual(14 * 500);
  } finally {
    session.release(true);
  }
});

it('touches a few pages for each forwarding queue', async () => {
  const session = await pool.connect();
  try {
    await session.query('begin');
    await session.query(
      `update trunkline.queues set forwards_to = 'other'
      where id in (select id from trunkline.queues order by id desc limit 100)`,
    );
    expect(await pagesOfRepeated(session, lookForTransfers)).toBeLessThanOrEqual(25 * 100);
  } finally {
    await session.query('rollback');
    session.release(true);
  }
});

it('writes nothing and locks nothing while there is nothing to do', async () => {
  const session = await openSession(database);
  await session.query('begin');
  for (const call of [...Object.values(services), lookAt500, lookForTransfers]) {
    await session.query(`select ${call}`);
  }
  const { rows } = await session.query(
    `select
      pg_current_xact_id_if_assigned() as transaction_id,
      (
        select array_agg(distinct locktype || ' ' || mode order by locktype || ' ' || mode)
        from pg_locks
        where pid = pg_backend_pid()
      ) as locks`,
  );
  await session.query('commit');
  expect(rows).toEqual([
    { transaction_id: null, locks: ['relation AccessShareLock', 'virtualxid ExclusiveLock'] },
  ]);
});
