import { expect, it } from 'vitest';
import { foldAllCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';

const database = useDatabase();

it('reports, searches and trims without reading a large archive, also under an old snapshot', async () => {
  const session = await openSession(database);
  await session.query(`
    alter table trunkline.archive_entries set (autovacuum_enabled = false);
    analyze trunkline.archive_entries;
    select trunkline.create_queue(name), trunkline.set_archive_retention(name, 3600)
    from unnest('{large,small}'::text[]) as name;
    select trunkline.discard_messages('small', array[message_id]) from trunkline.send_message('small', 'a');
    insert into trunkline.archive_entries
      (archive_id, id, archived_at, sent_at, receive_count, message_id, outcome, sender_id, body)
    select archive_id, n, now() - (100000 - n) * interval '1 ms', now(), 1, md5(n::text)::uuid, 'deleted', '', repeat('x', 200)
    from trunkline.queues, generate_series(1, 100000) as n
    where name = 'large'`);
  await foldAllCountDeltas(session);
  await session.query('select trunkline._trim_archives(200000)');
  // The first call reads the catalog.
  const pages = async (call: string): Promise<number> => {
    await pagesOf(session, call);
    return await pagesOf(session, call);
  };

  // The table has about 4,000 pages.
  expect(await pages('trunkline._trim_archives(100)')).toBeLessThan(100);
  expect(await pages('* from trunkline.archive_statistics')).toBeLessThan(800);
  expect(
    await pages(`trunkline.search_messages('large', '{"state": "archived", "text": "y"}')`),
  ).toBeLessThan(1_500);
  expect(await pages(`trunkline.replay_messages('large', array[md5('99990')::uuid])`)).toBeLessThan(
    100,
  );
  await session.query('analyze trunkline.archive_entries');
  expect(await pages(`* from trunkline.archived_messages where queue_name = 'small'`)).toBeLessThan(
    50,
  );

  const reader = await openSession(database);
  await reader.query('begin isolation level repeatable read; select from trunkline.queues');
  await session.query(`select trunkline._trim_archives(90000, now() + interval '2 hours')`);
  expect(await pages(`trunkline._trim_archives(100, now() + interval '2 hours')`)).toBeLessThan(
    500,
  );
});
