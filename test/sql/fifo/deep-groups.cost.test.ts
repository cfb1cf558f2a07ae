import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';

const database = useDatabase();

/** Returns the pages that a receive of 200 touches when a group of one message is ahead of 200 deep ones. */
async function pagesOfReceive(depth: number): Promise<number> {
  const name = `depth-${depth}.fifo`;
  const session = await openSession(database);
  await session.query(`select trunkline.create_queue($1, '{"FifoQueue": "true"}')`, [name]);
  await session.query(`select trunkline.send_message($1, 'body', null, null, 'short', 'short')`, [
    name,
  ]);
  await session.query(
    `select trunkline.send_message_batch($1, array_agg('body'::text), null, null, array_agg('g' || g), array_agg(g || '-' || n))
    from generate_series(1, $2) as n, generate_series(1, 200) as g
    group by n`,
    [name, depth],
  );
  let pages = 0;
  // The first call reads the catalog too.
  for (let round = 0; round < 2; round += 1) {
    await session.query('begin');
    pages = await pagesOf(session, 'count(*) from trunkline.receive_message($1, 200)', [name]);
    await session.query('rollback');
  }
  return pages;
}

it('stops reading groups once a receive has enough messages', async () => {
  expect(await pagesOfReceive(100)).toBeLessThan(1.5 * (await pagesOfReceive(1)));
});
