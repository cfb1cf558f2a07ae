import { expect, it } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { jobHarness } from '../client/jobs/job-harness.ts';
import { runCli } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { finishWithResult, storeProgress } from '../support/job-reports.ts';
import { receiveOne, send } from '../support/sql-api-calls.ts';

const database = useDatabase();
const { url, pool } = database;
const { deploy, start } = jobHarness(database);

const status = (...words: string[]) =>
  runCli(['status', 'orders', ...words], { DATABASE_URL: url });

it('shows the state and the errors of a message', async () => {
  await pool.query(`select trunkline.create_queue('orders')`);
  const { message_id: id } = await send(pool, 'orders', 'a');
  const { receipt_handle } = await receiveOne(pool, 'orders');
  await pool.query(`select trunkline.fail_message('orders', $1, e'Refused\\n  at line 1', 600)`, [
    receipt_handle,
  ]);
  expect((await status(id)).output).toMatch(
    /^State: retrying\nReceives: 1\n.*1 +\S+Z +Refused\n$/s,
  );
  expect(JSON.parse((await status(id, '--json')).output)).toMatchObject({
    state: 'in_flight',
    archivedAt: null,
    stackTrace: null,
    errors: [{ attempt: 1, error: 'Refused\n  at line 1' }],
  });

  await pool.query(`select trunkline.purge_queue('orders')`);
  expect((await status(id)).output).toMatch(/^State: gone\n\nThe message is not in this queue/);
  expect(await status('17')).toMatchObject({
    exitCode: 1,
    errors: expect.stringContaining('must be a UUID'),
  });
});

it('shows the stack trace of the last error', async () => {
  await pool.query(`select trunkline.create_queue('orders')`);
  const { message_id: id } = await send(pool, 'orders', 'a');
  const { receipt_handle: receiptHandle } = await receiveOne(pool, 'orders');
  const frames = ['at charge (/app/pay.js:1:1)', 'at run (/app/main.js:2:2)'];
  const error = new Error('Refused');
  error.stack = ['Error: Refused', ...frames].join('\n    ');
  await new Trunkline(pool).failMessage({ queueName: 'orders', receiptHandle, error });
  expect((await status(id)).output).toContain(
    `Refused\n\nStack trace of the last error:\n  ${frames[0]}\n  ${frames[1]}\n`,
  );
  expect(JSON.parse((await status(id, '--json')).output).stackTrace).toBe(frames.join('\n'));
});

it('shows the progress of a running job and the result of a done one', async () => {
  const job = await deploy();
  const id = await job.send('a');
  const show = async (...words: string[]): Promise<string> =>
    (await runCli(['status', job.name, id, ...words], { DATABASE_URL: url })).output;
  const first = await start(job);
  expect((await show()) + (await show('--json'))).not.toMatch(/progress|result/i);

  await storeProgress(pool, job.name, first.receiptHandle, '0');
  expect(await show()).toMatch(/^State: in flight\n.*\nProgress: 0\n$/s);
  expect(JSON.parse(await show('--json')).progress).toBe('0');
  await first('Declined', 600);
  expect(await show()).not.toContain('Progress');

  await pool.query('update trunkline.messages set visible_at = now() where message_id = $1', [id]);
  const result = '[\n"\u009b2J\u202e"]';
  await finishWithResult(pool, job.name, (await start(job)).receiptHandle, result);
  expect(await show()).toContain('\nResult: [\\n"\\u009b2J\\u202e"]\n');
  const json = await show('--json');
  expect(json).not.toMatch(/[\u009b\u202e]|progress/);
  expect(JSON.parse(json).result).toBe(result);
});

it('shows the totals of a job that was retried', async () => {
  const job = await deploy({ attempts: 1 });
  const id = await job.send('a');
  await pool.query(`update trunkline.messages set sent_at = sent_at - interval '1 minute'`);
  await (await start(job))();
  await job.retry(id);
  expect((await runCli(['status', job.name, id], { DATABASE_URL: url })).output).toMatch(
    /\nReceives: 0\nTotal attempts: 1\nFirst sent: \S+Z\nSent: /,
  );
});
