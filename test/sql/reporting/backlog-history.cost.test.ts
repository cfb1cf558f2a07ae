import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { explain, pagesIn } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';

const database = useDatabase();

it('reads only the samples of its queue and period, whatever the statistics', async () => {
  const session = await openSession(database);
  const analyze = 'analyze trunkline.queue_statistics, trunkline.hourly_statistics';
  await session.query(`${analyze};
    insert into trunkline.queue_statistics
      (account_id, queue_name, sampled_at, queue_id, visible, in_flight, delayed, added_total, removed_total, visible_from)
    select '000000000000', name, now() - minutes * interval '1 minute', 1, 1, 0, 0, 1, 0, now()
    from (
      select 'orders', generate_series(1, 20000)
      union all
      select 'other-' || generate_series(1, 10000), 9990
    ) as sample (name, minutes);
    insert into trunkline.hourly_statistics (account_id, queue_name, sampled_at, visible, in_flight, delayed)
    select account_id, queue_name, sampled_at - interval '30 days', 1, 0, 0 from trunkline.queue_statistics`);
  async function pages(): Promise<number> {
    const query = `select * from trunkline.backlog_history('orders', now() - interval '10000 min', now() - interval '9940 min')`;
    // The first run also reads the catalog.
    await session.query(query);
    return pagesIn(await explain(session, query));
  }
  expect(await pages()).toBeLessThan(40);
  await session.query(analyze);
  expect(await pages()).toBeLessThan(40);
});
