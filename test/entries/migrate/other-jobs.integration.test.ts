import { randomUUID } from 'node:crypto';
import { expect, it } from 'vitest';
import type { Job } from '../../../src/client/index.ts';
import { applyQueues } from '../../../src/entries/migrate/index.ts';
import { jobHarness } from '../../client/jobs/job-harness.ts';
import { useDatabase } from '../../support/database.ts';

const database = useDatabase();
const { trunkline, work } = jobHarness(database);
const cron = '0 3 1 1 *';
const define = (options = {}) => trunkline.defineJob(randomUUID(), { handler() {}, ...options });

/** Deploys the jobs, and returns the warnings that name the other one. */
async function warningsOf(jobs: Job[], other?: Job): Promise<string[]> {
  const lines: string[] = [];
  await applyQueues(database.url, { jobs }, { log: (line) => lines.push(line) });
  return lines.filter((line) => other && line.includes(other.name));
}

async function startWorker(jobs: Job[]): Promise<void> {
  work(jobs);
  const find = 'select from trunkline.workers where $1 = any (queue_names)';
  await expect
    .poll(() => database.pool.query(find, [jobs[0]?.name]))
    .toMatchObject({ rowCount: 1 });
}

async function leaveEverything(job: Job<unknown>): Promise<void> {
  await job.wait(await job.send({}));
  await job.send({}, { delaySeconds: 86_400 });
  await job.schedule('ada', { cron, value: {} });
}

const allWarnings = [
  expect.stringMatching(/messages waiting.*--keep-ids/),
  expect.stringContaining('deleteSchedule'),
  expect.stringContaining('have schedules that keep sending'),
];

it.for(['alone', 'beside another job'])(
  'warns at the deploy that drops a job, which a worker still runs %s',
  async (company) => {
    const [kept, dropped] = [define(), define({ cron })];
    await warningsOf([kept, dropped]);
    await startWorker(company === 'alone' ? [dropped] : [dropped, kept]);
    await leaveEverything(dropped);
    expect(await warningsOf([kept, define()], dropped)).toEqual(allWarnings);
  },
);

it('knows a job of an earlier release by the other jobs of its worker', async () => {
  const [kept, dropped] = [define(), define({ cron })];
  await warningsOf([kept, dropped]);
  await database.pool.query(
    `update trunkline.queues set declared_limits = declared_limits - 'deployedWith' where true`,
  );
  await startWorker([dropped, kept]);
  await leaveEverything(dropped);
  expect(await warningsOf([kept], dropped)).toEqual(allWarnings);
});

it('says nothing about a dropped job that leaves nothing behind', async () => {
  const [kept, dropped] = [define(), define()];
  await warningsOf([kept, dropped]);
  expect(await warningsOf([kept], dropped)).toEqual([]);
});

it("says nothing about another service's jobs, even when one changes hands", async () => {
  const [ours, theirs, handedOver] = [define(), define({ cron }), define()];
  await warningsOf([ours]);
  await warningsOf([theirs, handedOver]);
  await startWorker([theirs]);
  await leaveEverything(theirs);
  expect(await warningsOf([ours], theirs)).toEqual([]);
  expect(await warningsOf([ours, handedOver], theirs)).toEqual([]);
});

it('names a job without a worker that has only a schedule, of either kind', async () => {
  const [keyed, plain] = [define(), define()];
  await warningsOf([keyed, plain]);
  await keyed.schedule('ada', { cron, value: {} });
  const queueName = plain.name;
  await trunkline.createSchedule({ scheduleName: 'plain', queueName, cron, messageBody: '{}' });
  expect(await warningsOf([define()], keyed)).toEqual([expect.stringContaining(plain.name)]);
});
