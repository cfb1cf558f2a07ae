import { expect, it } from 'vitest';
import { findJobsStatement } from '../../../src/client/jobs/find-jobs.ts';
import { useDatabase } from '../../support/database.ts';
import { explain, pagesIn } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import { jobHarness } from './job-harness.ts';

const database = useDatabase();
const { deploy, start } = jobHarness(database);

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

it('follows at most 100 heirs in a poll, and none of them again', async () => {
  const job = await deploy();
  const session = await openSession(database);
  const first = await job.send(0, { key: 'key' });
  const fail = await start(job);
  await job.send(0, { key: 'key', onConflict: 'keep' });
  await fail();
  await session.query(`do $$ declare v_handle text; begin for v_step in 1..250 loop
    select receipt_handle into v_handle from trunkline.receive_message('${job.name}');
    perform trunkline.send_keyed_job('${job.name}', 'key', '0', 'keep');
    perform trunkline.fail_message('${job.name}', v_handle, 'down');
  end loop; end $$`);
  const pages: number[] = [];
  for (let id: string | undefined = first; id !== undefined;) {
    const values: unknown[] = [job.name, id, true, false];
    const { rows } = await session.query(findJobsStatement, values);
    pages.push(pagesIn(await explain(session, findJobsStatement, values)));
    id = JSON.parse(rows[0].result)[0]?.resumeId;
  }
  expect(pages).toHaveLength(4);
  expect(Math.max(...pages)).toBeLessThan(3_000);
  expect(pages.at(-1)).toBeLessThan(30);
});
