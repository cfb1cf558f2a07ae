import { expect, it } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { migrate } from '../../src/migrator/migrate.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import { buildScript } from '../../src/migrator/script/script.ts';
import { jobHarness, listed } from '../client/jobs/job-harness.ts';
import { useDatabase } from '../support/database.ts';
import { runTask, startTask, taskOf } from '../support/move-tasks.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { openParty } from '../support/sessions.ts';
import { buildCommit, isInHistory } from './released-build.ts';

const release200 = '5f0bffea';
const database = useDatabase({ isMigrated: false });
const { url, pool } = database;
const { failNext } = jobHarness(database);
const moving = useDatabase({ isMigrated: false });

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

it.runIf(prerequisite('The git history', isInHistory(release200)))(
  'finishes a step of a move task that has waited for the upgrade',
  async () => {
    const { library, setup } = await buildCommit(release200);
    const job = new library.Trunkline(moving.pool).defineJob('mail', { attempts: 1, handler() {} });
    await setup.migrate(moving.url, { jobs: [job], log() {} });
    await job.send('failed');
    await moving.pool.query(
      `select trunkline.dead_letter_message('mail', receipt_handle, 'no') from trunkline.receive_message('mail')`,
    );
    const { rows } = await moving.pool.query(
      `select id from trunkline.queues where name = 'failed-jobs'`,
    );
    await startTask(moving.pool, rows[0].id);

    const [upgrade, server] = [await openParty(moving), await openParty(moving)];
    await upgrade.begin();
    await upgrade.client.query(await buildScript(thisRelease));
    await Promise.all([runTask(server.client), server.untilBlocked().then(upgrade.commit)]);
    expect(await taskOf(moving.pool, rows[0].id)).toMatchObject({ moved: 1 });
  },
  300_000,
);
