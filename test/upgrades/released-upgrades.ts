import { execFileSync } from 'node:child_process';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { version } from '../../src/config/package.ts';
import { migrate } from '../../src/postgres/migrate/migrate.ts';
import { startServerProcess, useCompiledServer } from '../support/compiled-server.ts';
import { useDatabase } from '../support/database.ts';
import { openSession } from '../support/sessions.ts';
import { addBacklog } from './backlog.ts';
import { makeRelease } from './made-up-release.ts';
import { buildCommit, isInHistory, type ReleasedBuild } from './released-build.ts';
import { bySender, Traffic } from './traffic.ts';

interface Released {
  version: string;
  commit: string;
}

/** Oldest first. */
export const releases: Released[] = [
  { version: '0.1.0', commit: '837c1f8b3dd8386854e66ff46de040b016f94e7c' },
  { version: '0.2.0', commit: '99756644a8d1af06caa9b854243cb19cbe71f65a' },
  { version: '0.3.0', commit: '506a00f21ae60695a4346dc6d5a4160b9353a18e' },
  { version: '0.4.0', commit: '3aaa50ce70b29e9536fc1743aa50585c8de50990' },
  { version: '0.5.0', commit: '6f0af00b5864fb29c2359d2facf681765bbf5119' },
  { version: '0.5.1', commit: 'a432ec7dca551bfae3de26b2d85925e4dffa08e0' },
  { version: '0.6.0', commit: 'd344db711147d3b9a3e42963ac62b7c813532e93' },
  { version: '0.7.0', commit: 'b9cc6fdd7f62e55b3097484f99494e8b1786ec4b' },
  { version: '0.8.0', commit: '1ba0110116e22f7e7af82a88e3e438f2b51fc7d5' },
  { version: '0.9.0', commit: '8f1c9f9ea5e99f73e40dc99e117daf7c219f8af6' },
  { version: '0.9.1', commit: '41d7e46a1d4afda45a5d1bc35fd5472930655403' },
  { version: '0.10.0', commit: '43b3f054cc7922a7ec8a4b88d82851b0e6f67a6e' },
  { version: '0.11.0', commit: '7420f89a5e3204e8da1d68d89976dfcb81783a91' },
  { version: '0.12.0', commit: '90be80f41a010f6aea185425fe56bfe0caa752ef' },
  { version: '0.13.0', commit: '11d28e9be16c3485967384e1de4de0540f9bdd40' },
  { version: '0.13.1', commit: '6ac59751fec9dcc8fc456ed478bb863ab21ae775' },
];

/** Defines the tests of a rolling upgrade from a release, which is built from the git history. */
export function testUpgradeFrom(previous: Released): void {
  const current = useCompiledServer();
  const database = useDatabase({ isMigrated: false });
  const busy = useDatabase({ isMigrated: false });

  const hasHistory = isInHistory(previous.commit);
  if (!hasHistory) {
    process.stderr.write(
      `Skipping the rolling upgrade from ${previous.version}: this copy lacks the git history to build it.\n`,
    );
  }

  let released: ReleasedBuild;
  beforeAll(async () => {
    let cleanUp = async () => {};
    if (hasHistory) {
      released = await buildCommit(previous.commit, (action) => {
        cleanUp = action;
      });
    }
    return cleanUp;
  });

  async function readSchemaVersion(): Promise<string> {
    return (await database.pool.query('select version from trunkline.schema_version')).rows[0]
      .version;
  }

  it.runIf(hasHistory)(
    `keeps the server and library of ${previous.version} working during the upgrade`,
    { timeout: 300_000 },
    async () => {
      const environment = { DATABASE_URL: database.url };
      const old = await startServerProcess(released, environment);
      expect(await readSchemaVersion()).toBe(previous.version);

      // The old server has to work while indexes are built for the upgrade, too.
      await addBacklog(database.pool);
      const traffic = new Traffic([old.url], database.pool);
      onTestFinished(() => traffic.stop());
      await traffic.start();
      traffic.addLibrary(released.library);
      await traffic.addTopics(released.library);
      await traffic.progress(100);

      const upgraded = await startServerProcess(current, environment);
      traffic.addServer(upgraded.url);
      const restarted = await startServerProcess(released, environment);
      traffic.addServer(restarted.url);
      expect(await readSchemaVersion()).toBe(version);
      const { consumedCount } = traffic;
      await traffic.progress(100);
      await expect
        .poll(() => traffic.consumedCount, { timeout: 60_000 })
        .toBeGreaterThan(consumedCount);
      await traffic.finish();

      expect(traffic.failures).toEqual([]);
      expect(traffic.standard.received.toSorted()).toEqual(traffic.standard.sent.toSorted());
      expect(bySender(traffic.fifo.received)).toEqual(bySender(traffic.fifo.sent));
      for (const server of [old, upgraded, restarted]) {
        expect((await fetch(`${server.url}/health`)).status).toBe(200);
        // Background work reports its failures only in the log.
        expect(server.output()).not.toMatch(/"level":[56]0|"code":"(42|0A)\w{3}"/);
      }
    },
  );

  it.runIf(hasHistory)('completes SQL calls that were waiting for the upgrade', async () => {
    execFileSync(process.execPath, [released.command, 'migrate'], {
      env: { DATABASE_URL: busy.url },
    });
    await busy.pool.query(
      `select trunkline.create_queue('jobs'), trunkline.create_queue('jobs.fifo', '{"FifoQueue": true}')`,
    );
    const calls = [
      `send_message('jobs', 'a')`,
      `send_message('jobs.fifo', 'a', message_group_id => 'g', message_deduplication_id => 'd')`,
      `send_message_batch('jobs', array['a'], array[1])`,
      `send_message('jobs', 'a', message_attributes => '{"a": {"DataType": "String", "StringValue": "b"}}')`,
      `send_message_batch('jobs', array['a'])`,
      `receive_message('jobs')`,
      `get_queue_attributes('jobs')`,
      `list_queue_tags('jobs')`,
      `receive_message('jobs.fifo')`,
      `delete_message_batch('jobs', '{}')`,
      `change_message_visibility_batch('jobs', '{}', '{}')`,
      `tag_queue('jobs', '{"a": "b"}')`,
      `_check_due_messages('{1, 2}')`,
    ].map((call) => `select from trunkline.${call}`);
    const callers = [];
    for (const call of calls) {
      const session = await openSession(busy);
      await session.query(call);
      callers.push(() => session.query(call));
    }

    // Pauses the upgrade just before it commits, until every call is inside its old function body.
    await busy.pool.query(`
    create function pause() returns trigger language plpgsql set lock_timeout = 0 as $$
    begin
      lock table trunkline.queues;
      perform pg_advisory_xact_lock(1);
      return null;
    end $$;
    create trigger pause after delete on trunkline.installed_files execute function pause()`);
    const gate = await openSession(busy);
    await gate.query('select pg_advisory_lock(1)');
    const countWaiting = async (condition: string): Promise<number | null> =>
      (
        await busy.pool.query(
          `select from pg_locks join pg_stat_activity using (pid)
          where datname = current_database() and not granted and ${condition}`,
        )
      ).rowCount;
    // Right after a release, there would be nothing to install without this file.
    const release = await makeRelease({}, (files) =>
      files.write(
        'functions/base/next.sql',
        'create or replace function trunkline._next() returns integer return 1;',
      ),
    );
    const upgrade = migrate(busy.url, undefined, { release });
    upgrade.catch(() => {});
    await expect.poll(() => countWaiting(`locktype = 'advisory'`), { timeout: 60_000 }).toBe(1);
    const settled = Promise.allSettled([upgrade, ...callers.map((call) => call())]);
    await expect
      .poll(() => countWaiting(`relation = 'trunkline.queues'::regclass`))
      .toBe(calls.length);
    await gate.query('select pg_advisory_unlock(1)');
    const results = await settled;
    expect(results.filter(({ status }) => status === 'rejected')).toEqual([]);
  });
}
