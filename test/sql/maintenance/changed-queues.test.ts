import { expect, it } from 'vitest';
import { foldCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue, send } from '../../support/standard-calls.ts';
import { onlyItem } from '../../support/values.ts';

const database = useDatabase();
const { pool } = database;

async function changedQueues(since: string | undefined, limit = 100) {
  const { rows } = await pool.query<{ queue_ids: string[]; folded_through: string }>(
    'select queue_ids, folded_through from trunkline._changed_queues($1, $2)',
    [since, limit],
  );
  const { queue_ids, folded_through } = onlyItem(rows);
  return { queueIds: new Set(queue_ids), upTo: folded_through };
}

it('finds changed queues before and after their counts are folded', async () => {
  const [first, second] = [await createQueue(pool), await createQueue(pool)];
  await send(pool, first, ['a']);
  const beforeFold = await changedQueues(undefined);
  expect(beforeFold.queueIds).toEqual(new Set([first]));
  await foldCountDeltas(pool, first);
  const afterFold = await changedQueues(beforeFold.upTo);
  expect(afterFold.queueIds).toEqual(new Set([first]));
  expect((await changedQueues(afterFold.upTo)).queueIds).toEqual(new Set());

  // Of a transaction that began before others and commits after them.
  const late = await openSession(database);
  await late.query('begin');
  await send(late, second, ['late']);
  await send(pool, first, ['b']);
  const before = await changedQueues(afterFold.upTo);
  expect(before.queueIds).toEqual(new Set([first]));
  await late.query('commit');
  expect((await changedQueues(before.upTo)).queueIds).toEqual(new Set([first, second]));
});

it('reads a bounded number of the latest changes that are not folded', async () => {
  const queueIds: string[] = [];
  for (let count = 0; count < 3; count += 1) {
    const queueId = await createQueue(pool);
    await send(pool, queueId, ['a']);
    queueIds.push(queueId);
  }
  expect((await changedQueues(undefined, 2)).queueIds).toEqual(new Set(queueIds.slice(1)));
});
