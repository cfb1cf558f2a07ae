import { expect, it, vi } from 'vitest';
import { checkConsumers } from '../../../src/admin/doctor/queues.ts';
import { useDatabase } from '../../support/database.ts';

const { pool } = useDatabase();

it('reads many queues in parts, and once for all who ask in the following seconds', async () => {
  await pool.query(
    `select trunkline.create_queue('q' || n) from generate_series(1001, 2001) as n;
    select trunkline.send_message(name, 'body') from unnest('{q1001,q2000,q2001}'::text[]) as name;
    update trunkline.messages set visible_at = now() - interval '10 minutes'`,
  );
  const check = () => checkConsumers({ pool } as Parameters<typeof checkConsumers>[0]);
  const connect = vi.spyOn(pool, 'connect');

  const [first, concurrent] = await Promise.all([check(), check()]);
  expect(first[0]?.text.match(/q\d+/g)).toEqual(['q1001', 'q2000', 'q2001']);
  expect(concurrent).toEqual(first);
  expect(await check()).toEqual(first);
  expect(connect).toHaveBeenCalledTimes(2);
});
