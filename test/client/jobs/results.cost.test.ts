import { expect, it } from 'vitest';
import { z } from 'zod';
import { DatabaseSource, type Message, Trunkline } from '../../../src/client/index.ts';
import type { AnyJob } from '../../../src/client/jobs/types.ts';
import { consumerOptionsOf } from '../../../src/client/worker/consumer-options.ts';
import { applyQueues } from '../../../src/entries/migrate/index.ts';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import { onlyItem } from '../../support/values.ts';
import { jobHarness } from './job-harness.ts';

const database = useDatabase();
const { pool, url } = database;
const { deploy, start } = jobHarness(database);

type Source = Pick<DatabaseSource<never>, 'receive' | 'delete'>;
type Handler = (message: Message, context: object) => unknown;

it('runs a job without a result or progress with the statements of a plain consumer', async () => {
  const seen: string[] = [];
  const trunkline = new Trunkline({
    query(text: string, values: unknown[]) {
      seen.push(text);
      return pool.query(text, values);
    },
  });
  const [plain, reporting] = [
    trunkline.declareJob('plain', {}).withHandler({ handler: () => 1 }),
    trunkline.declareJob('reporting', { result: z.number() }).withHandler({ handler: () => 1 }),
  ];
  await applyQueues(url, { jobs: [plain, reporting] });
  const optionsOf = (job: AnyJob) =>
    consumerOptionsOf({ job, owner: job }, DatabaseSource, {}) as never;

  async function statementsOf(
    queueName: string,
    { source, handler }: { source: Source; handler: Handler },
  ): Promise<string[]> {
    await trunkline.sendMessage({ queueName, messageBody: '1' });
    seen.length = 0;
    const { signal } = new AbortController();
    const request = { maxNumberOfMessages: 1, visibilityTimeout: 60, waitTimeSeconds: 0, signal };
    const message = onlyItem(await source.receive(request));
    await handler(message, { signal });
    await source.delete([message]);
    return [...seen];
  }

  const source = new DatabaseSource(trunkline, 'plain');
  const ofConsumer = await statementsOf('plain', { source, handler() {} });
  expect(ofConsumer).toHaveLength(2);
  expect(await statementsOf('plain', optionsOf(plain))).toEqual(ofConsumer);
  // The third is the worker's check of the archive.
  expect(await statementsOf('reporting', optionsOf(reporting))).toHaveLength(3);
});

it('deletes such a job in as many pages as a schema without results does', async () => {
  const job = await deploy();
  await job.send(1);
  const { receiptHandle } = await start(job);
  const session = await openSession(database);
  async function pagesOfDelete(): Promise<number> {
    const counts: number[] = [];
    for (let round = 0; round < 4; round += 1) {
      await session.query('begin');
      counts.push(
        await pagesOf(session, 'trunkline.delete_message($1, $2)', [job.name, receiptHandle]),
      );
      await session.query('rollback');
    }
    return Math.min(...counts);
  }
  const withResults = await pagesOfDelete();

  const { rows } = await pool.query(
    `select pg_get_functiondef('trunkline._archive_messages'::regproc) as text`,
  );
  const without = String(rows[0].text)
    .replace(/v_results constant.*/, '')
    .replace(/case\s+when v_results.*?end/s, 'null');
  expect(without).not.toContain('v_results');
  await pool.query(`${without}; drop table trunkline.job_progress cascade`);
  expect(withResults).toBeLessThanOrEqual(await pagesOfDelete());
});
