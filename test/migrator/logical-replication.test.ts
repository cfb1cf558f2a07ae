import { expect, it } from 'vitest';
import { readLogicalReplication } from '../../src/migrator/logical-replication.ts';
import { useDatabase } from '../support/database.ts';
import { openSession } from '../support/sessions.ts';

const database = useDatabase();

it('needs no access to pg_subscription in a database without a subscription', async () => {
  const session = await openSession(database);
  await session.query(
    'begin; revoke all on pg_subscription from public; set local role pg_signal_backend',
  );
  expect(await readLogicalReplication(session)).toMatchObject({
    isReplica: false,
    subscriptions: [],
  });
  await expect(session.query('select subname from pg_subscription')).rejects.toMatchObject({
    code: '42501',
  });
  await session.query('rollback');
});
