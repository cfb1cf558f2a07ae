import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { call, createQueue, receiveOne, send } from '../../support/sql-api-calls.ts';

const { pool } = useDatabase();

async function reportOf(queue: string, dead: string) {
  const { rows } = await pool.query(
    `select dead_letters::integer as count,
      array(select detail from trunkline.queue_problems where queue_name = $1 and problem = 'dead_letters') as problems,
      (
        select listed -> 'by_source'
        from json_array_elements(trunkline._report_queue_metrics(100) -> 'dead_letter_queues') as listed
        where listed ->> 'queue_name' = $2
      ) as metric
    from trunkline.queue_backlog
    where queue_name = $1`,
    [queue, dead],
  );
  return rows[0];
}

it('reports the failures of a queue whose redrive policy was removed, until they are gone', async () => {
  const dead = await createQueue(pool);
  const RedrivePolicy = { deadLetterTargetArn: dead, maxReceiveCount: 1 };
  const queue_name = await createQueue(pool, { RedrivePolicy });
  await send(pool, queue_name, 'x');
  const { receipt_handle } = await receiveOne(pool, queue_name);
  await call(pool, 'dead_letter_message', { queue_name, receipt_handle, reason: 'no' });
  await call(pool, 'set_queue_attributes', { queue_name, attributes: { RedrivePolicy: '' } });
  expect(await reportOf(queue_name, dead)).toEqual({
    count: 1,
    problems: [`The dead-letter queue ${dead} has 1 message from this queue.`],
    metric: { [queue_name]: 1 },
  });

  await call(pool, 'purge_queue', { queue_name: dead });
  expect(await reportOf(queue_name, dead)).toEqual({ count: 0, problems: [], metric: null });
  expect(await reportOf(dead, dead)).toMatchObject({ count: null });
});
