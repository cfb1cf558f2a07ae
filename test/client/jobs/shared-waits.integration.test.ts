import { randomUUID } from 'node:crypto';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { applyQueues } from '../../../src/entries/migrate/index.ts';
import { useDatabase } from '../../support/database.ts';
import { jobHarness } from './job-harness.ts';

const database = useDatabase();
const { trunkline, work } = jobHarness(database);

function handler({ value }: { value: unknown }): string {
  if (value === 'bad') {
    throw new Error('Bad value');
  }
  return `${value}!`;
}

const declare = (name: string) =>
  trunkline.declareJob(name, { attempts: 1, result: z.string() }).withHandler({ handler });

it('gives each of the waits that share a poll the outcome of its own job', async () => {
  const [job, other, missing] = [declare('job'), declare('other'), declare('missing')];
  await applyQueues(database.url, { jobs: [job, other] });
  const late = await job.send('late', { delaySeconds: 600 });
  const a = await job.send('a');
  const bad = await job.send('bad');
  const b = await job.send('b');
  const foreign = await other.send('z');
  work([job, other]);

  const controller = new AbortController();
  const aborted = job.wait(late, { signal: controller.signal }).catch(({ name }) => name);
  const outcomes = await Promise.all(
    [
      missing.wait(a),
      job.wait(b),
      job.wait(randomUUID()),
      other.wait(foreign),
      job.wait(bad),
      job.wait(a),
      job.wait(b),
    ].map((wait) => wait.catch(({ reason, code }) => reason ?? code)),
  );
  controller.abort();

  expect(outcomes).toEqual(['QueueDoesNotExist', 'b!', 'unknown', 'z!', 'failed', 'a!', 'b!']);
  expect(await aborted).toBe('AbortError');
});
