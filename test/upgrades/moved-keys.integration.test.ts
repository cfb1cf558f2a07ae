import { expect, it } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { migrate } from '../../src/migrator/migrate.ts';
import { jobHarness, listed } from '../client/jobs/job-harness.ts';
import { useDatabase } from '../support/database.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { buildCommit, isInHistory } from './released-build.ts';

const release200 = '5f0bffea';
const database = useDatabase({ isMigrated: false });
const { url, pool } = database;
const { failNext } = jobHarness(database);

it.runIf(prerequisite('The git history', isInHistory(release200)))(
  'moves the keyed jobs that the library of 2.0.0 sends before and after the upgrade',
  async () => {
    const { library, setup } = await buildCommit(release200);
    const released = new library.Trunkline(pool);
    const job = released.defineJob<string>('mail', { attempts: 1, handler() {} });
    await setup.migrate(url, { jobs: [job], log() {} });
    const key = 'booking';
    const fail = async (value: string) => {
      const id = await job.send(value, { key });
      await failNext(job);
      return id;
    };

    const before = await fail('before');
    await migrate(url);
    const messageIds = [before, await fail('after')];
    const redrive = async (trunkline: Trunkline) =>
      (await trunkline.redriveMessages({ queueName: 'failed-jobs', messageIds })).map(
        ({ outcome }) => outcome,
      );

    await job.send('newest', { key });
    expect(await job.retry(before)).toBe(false);
    expect(await redrive(new Trunkline(pool))).toEqual(['superseded', 'superseded']);

    await job.cancel({ key });
    expect(await redrive(released)).toEqual(['redriven', 'redriven']);
    expect(await listed(job)).toEqual(['before queued', 'after queued']);
    expect(await job.cancel({ key })).toBe(true);
    expect(await listed(job)).toEqual([]);
  },
  300_000,
);
