import { beforeAll, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { explain, pagesIn } from '../../support/pages.ts';
import { createQueue, receive } from '../../support/sql-api-calls.ts';

/** What people look for in the console, in a short and in a long FIFO queue. */

const database = useDatabase();
const { pool } = database;
const queues = { short: '', long: '' };

/** Fills a queue with a long message group and as many groups of one message, ten of which are blocked. */
async function createFilledQueue(count: number): Promise<string> {
  const name = await createQueue(pool, { FifoQueue: true, ContentBasedDeduplication: true });
  await pool.query(
    `select count(*)
    from (
      select
        array_agg('m' || number order by number) as bodies,
        array_agg(case when number % 2 = 0 then 'long' else 'g' || number end order by number) as groups
      from generate_series(1, $2) as number
    ) as batch
    cross join lateral trunkline.send_message_batch($1, batch.bodies, message_group_ids => batch.groups)`,
    [name, count],
  );
  await receive(pool, name, { max_number_of_messages: 10, visibility_timeout: 3_600 });
  return name;
}

beforeAll(async () => {
  queues.short = await createFilledQueue(600);
  queues.long = await createFilledQueue(12_000);
});

it.each([
  '_peek_ids(queue, null, true, 10, clock_timestamp())',
  `_search_messages(queue, '{"group": "g577"}', false, 10, null)`,
  `_search_messages(queue, '{"group": "g577"}', true, 10, null)`,
  `_search_messages(queue, '{"id": "10000000000000000700"}', false, 10, null)`,
  '_report_stuck_group(queue.id, clock_timestamp())',
  `_list_message_groups(queue, null, '', 20, clock_timestamp())`,
  `_list_message_groups(queue, null, 'g577', 20, clock_timestamp())`,
])('reads as many pages in any backlog: %s', async (call) => {
  const pagesFor = async (name: string) => {
    const statement = `select found.*
      from trunkline.queues as queue
      cross join lateral trunkline.${call} as found
      where queue.name = '${name}'`;
    // The first run of a session reads the catalogue, too.
    await explain(pool, statement);
    return pagesIn(await explain(pool, statement));
  };
  expect(await pagesFor(queues.long)).toBeLessThan((await pagesFor(queues.short)) * 1.5 + 50);
});
