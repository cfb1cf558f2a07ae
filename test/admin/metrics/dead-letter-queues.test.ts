import { expect, it } from 'vitest';
import { QueueMetrics } from '../../../src/admin/metrics/queue-metrics.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import { foldAllCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { createRoute } from '../../support/transfers.ts';

const { pool } = useDatabase();

it('marks the targets of redrive policies, whatever their names and databases', async () => {
  await createRoute(pool, 'elsewhere', 'other');
  await pool.query(`
    select trunkline.create_queue(name) from unnest(array['failed', 'deadlines']) as name;
    select trunkline.create_queue('to-' || name, jsonb_build_object('RedrivePolicy', json_build_object(
      'deadLetterTargetArn', 'arn:aws:sqs:us-east-1:000000000000:' || name, 'maxReceiveCount', 1
    )::text)) from unnest(array['failed', 'elsewhere']) as name;
    select trunkline.send_message(name, 'body') from unnest(array['failed', 'deadlines']) as name`);
  await foldAllCountDeltas(pool);
  const metrics = await new QueueMetrics(new StatementRunner(pool), 10).collect();
  const info = metrics.find(({ name }) => name === 'trunkline_queue_dead_letter_info');
  expect(info?.values.map(({ labels }) => labels.queue).sort()).toEqual(['elsewhere', 'failed']);
});
