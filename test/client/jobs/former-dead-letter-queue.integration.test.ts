import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { createQueue } from '../../support/sql-api-calls.ts';
import { jobHarness, listed } from './job-harness.ts';

const database = useDatabase();
const { pool } = database;
const { deploy, failNext } = jobHarness(database);

/** Gives a queue a new dead-letter queue, and returns its name. */
async function redirect(queueName: string): Promise<string> {
  const name = await createQueue(pool);
  const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${name}`;
  await pool.query('select trunkline.set_queue_attributes($1, $2)', [
    queueName,
    { RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 1 } },
  ]);
  return name;
}

/** Leaves one failed job in a former dead-letter queue, and one in the present one. */
async function failInTwoQueues() {
  const job = await deploy({ attempts: 1 });
  const former = await redirect(job.name);
  await job.send('old');
  await failNext(job);
  await redirect(job.name);
  await job.send('new');
  await failNext(job);
  return { job, former };
}

it('counts and shows the failures in a former dead-letter queue', async () => {
  const { job, former } = await failInTwoQueues();
  expect(await job.counts()).toMatchObject({ dead_lettered: 2 });
  expect((await listed(job, { phase: 'dead_lettered' })).sort()).toEqual([
    'new dead_lettered',
    'old dead_lettered',
  ]);
  const { rows } = await pool.query(
    `select
      (select dead_letters::integer from trunkline.queue_backlog where queue_name = $1) as counted,
      array(select value #>> '{}' from trunkline.job_overview where job_name = $1 order by 1) as shown,
      (select detail from trunkline.queue_problems where queue_name = $1 and problem = 'dead_letters')`,
    [job.name],
  );
  expect(rows).toEqual([
    { counted: 2, shown: ['new', 'old'], detail: expect.stringContaining(former) },
  ]);
});

it('clears them', async () => {
  const { job } = await failInTwoQueues();
  expect(await job.clear({ phase: 'dead_lettered' })).toBe(2);
  expect(await job.counts()).toMatchObject({ dead_lettered: 0 });
});

it('starts a move task for them', async () => {
  const { former } = await failInTwoQueues();
  const { rows } = await pool.query('select trunkline.start_message_move_task($1) as handle', [
    former,
  ]);
  expect(rows).toEqual([{ handle: expect.any(String) }]);
});
