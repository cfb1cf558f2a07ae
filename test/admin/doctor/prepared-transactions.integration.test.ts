import { expect, it, onTestFinished } from 'vitest';
import { checkPreparedTransactions } from '../../../src/admin/doctor/transactions.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { onlyItem } from '../../support/values.ts';

const database = useDatabase();

it('names prepared transactions that nobody ended', async (context) => {
  const session = await openSession(database);
  const { rows } = await session.query<{ is_off: boolean }>(
    `select current_setting('max_prepared_transactions') = '0' as is_off`,
  );
  context.skip(onlyItem(rows).is_off, 'This PostgreSQL has no prepared transactions.');
  await session.query('begin');
  await session.query(`select trunkline.create_queue('prepared')`);
  await session.query(`prepare transaction 'it''s left'`);
  onTestFinished(async () => {
    await database.pool.query(`rollback prepared 'it''s left'`);
  });
  const { rows: ages } = await database.pool.query(
    `select extract(epoch from now() - prepared) <= trunkline._report_snapshot_metric() as "isInMetric"
    from pg_prepared_xacts where gid = 'it''s left'`,
  );
  expect(ages).toEqual([{ isInMetric: true }]);
  expect(await checkPreparedTransactions(database)).toMatchObject([{ level: 'ok' }]);
  expect(await checkPreparedTransactions(database, 0)).toContainEqual({
    level: 'problem',
    about: 'prepared transactions',
    text: expect.stringMatching(/commit horizon.* rollback prepared 'it''s left';/),
  });
});
