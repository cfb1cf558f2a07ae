import { expect, it, onTestFinished, vi } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { consoleUrl, expectNoBarriers } from '../../admin/console/pages.ts';
import { pass } from '../../sql/reporting/passing-time.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { gate } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { createTestPool } from '../../support/test-pool.ts';
import { jobHarness } from '../jobs/job-harness.ts';

const database = useDatabase();
const browser = useBrowser();
const { deploy, work, trunkline } = jobHarness(database);
const afterSample = { timeout: 30_000 };

/** Sends a job whose first two attempts have crashed, and a job with a single attempt. They share a pool of their own. */
async function prepare(attempts: number, finished: Promise<unknown>, count = 1) {
  const pool = createTestPool({ connectionString: database.url });
  onTestFinished(() => pool.end());
  async function add(options: { attempts: number }) {
    const { name, send } = await deploy(options);
    const handler = vi.fn(() => finished);
    const job = new Trunkline(pool).defineJob(name, { ...options, handler });
    return { name, job, handler, id: await send('a') };
  }
  const [crashed, single] = [await add({ attempts }), await add({ attempts: 1 })];
  await Promise.all(Array.from({ length: count - 1 }, () => crashed.job.send('a')));
  const request = { queueName: crashed.name, maxNumberOfMessages: count, visibilityTimeout: 0 };
  await trunkline.receiveMessages(request);
  await trunkline.receiveMessages(request);
  return { crashed, single };
}

async function waitingNames() {
  const { rows } = await database.pool.query(
    'select queue_name from trunkline.worker_jobs where is_waiting_after_crash',
  );
  return new Set(rows.map((row) => row.queue_name));
}

// The four kinds of wait share one test, because each takes ten seconds to be reported.
it('explains each wait after a crash, until it has ended', async () => {
  const log = vi.spyOn(console, 'error').mockImplementation(() => {});
  onTestFinished(() => log.mockRestore());
  const finish = gate();
  const [beside, aside] = [await prepare(4, finish.opened), await prepare(4, finish.opened)];
  const [alone, draining] = [await prepare(3, finish.opened), await prepare(3, finish.opened, 5)];
  const forgotten = await deploy();
  await forgotten.send('a');
  await pass(database.pool, 180);
  for (const [first, second] of [
    [beside.crashed, beside.single],
    [aside.single, aside.crashed],
    [alone.crashed, alone.single],
    [draining.single, draining.crashed],
  ] as const) {
    work([first.job]);
    await expect.poll(() => first.handler).toHaveBeenCalled();
    work([second.job]);
  }
  onTestFinished(() => finish.open());

  await expect.poll(() => log.mock.calls.length, afterSample).toBe(4);
  const lines = log.mock.calls.join('\n');
  expect(lines).toMatch(
    RegExp(`${beside.single.name} is held up.* beside message ${beside.crashed.id}`),
  );
  expect(lines).toMatch(RegExp(`${aside.crashed.id}.* last attempt of message ${aside.single.id}`));
  expect(lines).toMatch(RegExp(`All queues.*${alone.crashed.name} was interrupted`));
  expect(lines).toMatch(RegExp(`All queues.*${draining.crashed.name} was interrupted`));

  const waiting = [
    beside.single,
    aside.crashed,
    ...Object.values(alone),
    ...Object.values(draining),
  ];
  await expect.poll(waitingNames, afterSample).toEqual(new Set(waiting.map(({ name }) => name)));
  const problems = await trunkline.transaction(async (transaction, executor) => {
    await executor.query('set local role trunkline_report', []);
    return await trunkline.listProblems({}, transaction);
  });
  const detailOf = (name: string) => problems.find(({ queueName }) => queueName === name)?.detail;
  expect(detailOf(beside.single.name)).toMatch(/^A worker is waiting after a crash/);
  const failing = problems.filter(({ problem }) => problem === 'failing');
  expect(failing.map(({ queueName }) => queueName)).toEqual([draining.crashed.name]);
  expect(detailOf(forgotten.name)).toMatch(/have stopped or are all busy\.$/);

  if (hasBrowser) {
    const url = await consoleUrl(database);
    const page = await browser.open(`${url}workers`);
    await page
      .getByRole('row', { name: beside.single.name })
      .getByText('Waiting after a crash')
      .waitFor();
    await expectNoBarriers(page);
    await page.goto(`${url}queues/${beside.single.name}/messages/${beside.single.id}`);
    await page.getByText('A worker is waiting after a crash').waitFor();
  }

  finish.open();
  await expect.poll(waitingNames, afterSample).toEqual(new Set());
  for (const { crashed, single } of [beside, aside, alone, draining]) {
    await Promise.all([crashed.job.wait(crashed.id), single.job.wait(single.id)]);
  }
}, 120_000);
