import { expect, it } from 'vitest';
import { QueueMetrics } from '../../../src/admin/metrics/queue-metrics.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import { foldAllCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { explain, pagesIn } from '../../support/pages.ts';
import { runLength } from '../../support/run-length.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue, receiveOne, send } from '../../support/sql-api-calls.ts';
import { divideMaxCountedHidden } from '../counts/counted-hidden.ts';

const database = useDatabase();
const { pool } = database;

it('reports the retrying messages of a long outage from a sample', async () => {
  const divisor = runLength({ quick: 10, full: 1 });
  await divideMaxCountedHidden(pool, divisor);
  const inFlight = 160_000 / divisor;
  const queue = await createQueue(pool);
  await pool.query(
    `with queue as (select id from trunkline.queues where name = $1),
    counted as (insert into trunkline.count_deltas (queue_id, added, removed) select id, ${inFlight}, 0 from queue)
    insert into trunkline.messages (
      queue_id, id, visible_at, sent_at, received_at, receive_count, receipt_nonce, message_id, sender_id, body
    )
    select
      queue.id, nextval('trunkline.messages_id_seq'), now() + interval '1 hour', now(), now(), 1,
      case when number <= 10 then 'held'::bytea end, gen_random_uuid(), 'sender', 'body'
    from queue, generate_series(1, ${inFlight}) as number`,
    [queue],
  );
  const session = await openSession(database);
  const backlog = 'select in_flight, retrying from trunkline.queue_backlog';
  const expected = [{ in_flight: `${inFlight}`, retrying: `${inFlight - 10}` }];
  expect((await session.query(backlog)).rows).toEqual(expected);

  await foldAllCountDeltas(pool);
  expect((await session.query(backlog)).rows).toEqual(expected);
  const count = `select trunkline._report_retrying(id, ${inFlight}, 0, clock_timestamp()) from trunkline.queues`;
  expect(pagesIn(await explain(session, count))).toBeLessThan(50);

  const metrics = await new QueueMetrics(new StatementRunner(pool), 10).collect();
  expect(metrics.find(({ name }) => name === 'trunkline_queue_retrying_messages')).toMatchObject({
    values: [{ labels: { queue }, value: inFlight - 10 }],
  });
  const { rows } = await pool.query(
    'select counted.* from trunkline.queues as queue, trunkline._count_retries(queue) as counted',
  );
  expect(rows).toMatchObject([{ reasons: [{ count: 5_000 }], is_partial: true }]);

  // Giving a message back does not read the others. The first round also loads the catalog.
  await send(pool, queue, 'a');
  await pool.query('update trunkline.settings set in_flight_limit_standard = 1000000');
  for (const maxPages of [Infinity, 100]) {
    for (const call of [`fail_message($1, $2, 'Failed', 0)`, 'release_message($1, $2)']) {
      const { receipt_handle } = await receiveOne(pool, queue, { visibility_timeout: 3_600 });
      const plan = await explain(session, `select trunkline.${call}`, [queue, receipt_handle]);
      expect(pagesIn(plan)).toBeLessThan(maxPages);
    }
  }
});
