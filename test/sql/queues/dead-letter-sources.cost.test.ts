import { afterAll, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession, openSessionAs } from '../../support/sessions.ts';
import { call } from '../../support/sql-api-calls.ts';

const database = useDatabase();
const { pool } = database;

/** Adds queues with names of this prefix that name a target, given as an SQL expression of their number. */
async function addQueues(prefix: string, count: number, target: string): Promise<void> {
  await pool.query(
    `insert into trunkline.queues (account_id, name, dead_letter_target_arn, max_receive_count)
    select
      '000000000000', $1 || lpad(number::text, 6, '0'),
      'arn:aws:sqs:us-east-1:000000000000:' || ${target}, 5
    from generate_series(1, $2) as number`,
    [prefix, count],
  );
}

async function sourcesOf(queue_name: string, connection = pool): Promise<string[]> {
  const rows = await call<{ list_dead_letter_source_queues: string }>(
    connection as typeof pool,
    'list_dead_letter_source_queues',
    { queue_name },
  );
  return rows.map((row) => row.list_dead_letter_source_queues);
}

it('lists all names in order, also more than a thousand', async () => {
  await call(pool, 'create_queue', { queue_name: 'popular' });
  await addQueues('popular-', 1_001, `'popular'`);
  const names = await sourcesOf('popular');
  expect(names).toHaveLength(1_001);
  expect(names).toEqual(names.toSorted());
});

it('lists the queues of the account', async () => {
  const session = await openSession(database);
  const attributes = JSON.stringify({
    RedrivePolicy: {
      deadLetterTargetArn: 'arn:aws:sqs:us-east-1:111122223333:dead',
      maxReceiveCount: 5,
    },
  });
  await session.query(`set trunkline.account_id = '111122223333'`);
  await call(session, 'create_queue', { queue_name: 'dead' });
  await call(session, 'create_queue', { queue_name: 'theirs', attributes });
  await call(pool, 'create_queue', { queue_name: 'dead' });
  await addQueues('ours', 1, `'dead'`);
  expect(await sourcesOf('dead')).toEqual(['ours000001']);
  const { rows } = await session.query(
    `select trunkline.list_dead_letter_source_queues('dead') as name`,
  );
  expect(rows).toEqual([{ name: 'theirs' }]);
});

const role = 'dead_letter_reader';
afterAll(() => pool.query(`drop owned by ${role}; drop role ${role}`));

it('lists the queues that the caller may use', async () => {
  await call(pool, 'create_queue', { queue_name: 'shared' });
  await addQueues('mine-', 2, `'shared'`);
  await addQueues('other-', 2, `'shared'`);
  await pool.query(`create role ${role}`);
  for (const pattern of ['shared', 'mine-*']) {
    await pool.query('select trunkline.grant_queues($1, $2)', [role, pattern]);
  }
  const session = await openSessionAs(database, role);
  const { rows } = await session.query(
    `select trunkline.list_dead_letter_source_queues('shared') as name`,
  );
  expect(rows).toEqual([{ name: 'mine-000001' }, { name: 'mine-000002' }]);
});

it('reads a few pages, however many queues there are', async () => {
  await call(pool, 'create_queue', { queue_name: 'rare' });
  await call(pool, 'create_queue', { queue_name: 'frequent' });
  await addQueues('a-', 10_000, `'other-' || number`);
  await addQueues('b-', 10_000, `'frequent'`);
  await addQueues('c-', 3, `'rare'`);
  const pages: number[] = [];
  for (const isAnalysed of [false, true]) {
    if (isAnalysed) {
      await pool.query('analyze trunkline.queues');
    }
    const session = await openSession(database);
    const pagesFor = (queue: string, after: string) =>
      pagesOf(session, `trunkline._list_dead_letter_source_queues('000000000000', $1, $2, 101)`, [
        queue,
        after,
      ]);
    const publicCall = `trunkline.list_dead_letter_source_queues('rare')`;
    // Reads the catalog.
    await pagesFor('rare', '');
    await pagesOf(session, publicCall);
    // More calls than it takes PostgreSQL to choose a plan for all arguments.
    for (let repetition = 0; repetition < 4; repetition += 1) {
      pages.push(await pagesFor('rare', ''), await pagesFor('frequent', 'b-009000'));
      pages.push(await pagesOf(session, publicCall));
    }
  }
  expect(Math.max(...pages)).toBeLessThan(30);
});
