import { expect, it } from 'vitest';
import { findJobsStatement } from '../../../src/client/jobs/find-jobs.ts';
import { useDatabase } from '../../support/database.ts';
import { explain, pagesIn } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import { jobHarness } from './job-harness.ts';

const database = useDatabase();
const { deploy } = jobHarness(database);

it('polls in a few pages for each unfinished job, also after it has got another row', async () => {
  const job = await deploy();
  const session = await openSession(database);
  async function pagesPerJob(ids: string[]): Promise<number> {
    const values = [job.name, ids.join(), true, false];
    expect((await session.query(findJobsStatement, values)).rows).toEqual([{ result: '[]' }]);
    return pagesIn(await explain(session, findJobsStatement, values)) / ids.length;
  }
  const values = Array.from({ length: 1_000 }, (_, index) => index);
  const plain = await job.sendBatch(values);
  const entries = values.slice(0, 300).map((value) => ({ value, key: String(value) }));
  const keyed = await job.sendEach(entries);
  await job.sendEach(entries);
  expect(await pagesPerJob(plain)).toBeLessThan(6);
  expect(await pagesPerJob(keyed)).toBeLessThan(8);
});
