import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';

const database = useDatabase();

it('finds a queue in a few pages, though the plan was made when there was hardly one', async () => {
  const session = await openSession(database);
  const createOne = () => pagesOf(session, `trunkline.create_queue('one')`);
  // Others do not see the queues, so autovacuum cannot bring the statistics up to date.
  await session.query('begin');
  // More calls than it takes PostgreSQL to choose a plan for all arguments.
  for (let call = 0; call < 8; call += 1) {
    await createOne();
  }
  await session.query(
    `insert into trunkline.queues (account_id, name)
    select '000000000000', 'a-' || number from generate_series(1, 5000) as number`,
  );
  expect(await createOne()).toBeLessThan(30);
});
