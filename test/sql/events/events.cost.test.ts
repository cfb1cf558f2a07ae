import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { explain, pagesIn } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';

const database = useDatabase();

it("reads a queue's or an hour's events, and finds none to remove, in a few pages", async () => {
  const session = await openSession(database);
  await session.query(`
    insert into trunkline.event_log
    select
      gen_random_uuid(), now() - (100000 - n) * interval '1 minute', '000000000000', 'queue-' || n % 10000,
      'purge_queue', 'ann', 'sql', 'ann', null, '{}'
    from generate_series(1, 100000) as n;
    analyze trunkline.event_log;
    select trunkline._reap_events(2000);
  `);
  for (const query of [
    `select * from trunkline.queue_events where queue_name = 'queue-7' order by occurred_at desc limit 50`,
    `select * from trunkline.queue_events where occurred_at > now() - interval '1 hour'`,
    'select * from trunkline.queue_events order by occurred_at desc limit 50',
    'select trunkline._reap_events(2000)',
  ]) {
    expect(pagesIn(await explain(session, query)), query).toBeLessThan(30);
  }
});
