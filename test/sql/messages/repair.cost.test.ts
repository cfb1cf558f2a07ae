import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { runLength } from '../../support/run-length.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue, send } from '../../support/sql-api-calls.ts';

const database = useDatabase();
const size = runLength({ quick: 200, full: 1_000 });
const { pool } = database;

async function fill(queue: string, count: number): Promise<string[]> {
  const { rows } = await pool.query(
    `select message_id
    from (select array_agg(n::text) as numbers from generate_series(1, $2) as n) as given,
      trunkline.send_message_batch($1, numbers, message_group_ids => numbers)`,
    [queue, count],
  );
  return rows.map((row) => row.message_id);
}

it('cancels a delayed message without reading the backlog', async () => {
  const session = await openSession(database);
  const queue = await createQueue(pool);
  const cancel = async () => {
    const { message_id } = await send(pool, queue, 'later', { delay_seconds: 900 });
    return await pagesOf(session, 'trunkline.discard_messages($1, $2)', [queue, [message_id]]);
  };
  await cancel();
  const alone = await cancel();
  await fill(queue, 50 * size);
  await cancel();
  expect(await cancel()).toBeLessThan(alone + 50);
});
