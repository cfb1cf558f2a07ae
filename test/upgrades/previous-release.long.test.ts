import { expect, it, onTestFinished } from 'vitest';
import { version } from '../../src/version.ts';
import { startServerProcess, useCompiledServer } from '../support/compiled-server.ts';
import { useDatabase } from '../support/database.ts';
import { buildCommit, isInHistory } from './released-build.ts';
import { bySender, Traffic } from './traffic.ts';

const previous = { version: '0.1.0', commit: '837c1f8b3dd8386854e66ff46de040b016f94e7c' };

const database = useDatabase({ isMigrated: false });
const current = useCompiledServer();

const hasHistory = isInHistory(previous.commit);
if (!hasHistory) {
  process.stderr.write(
    `Skipping the rolling upgrade from ${previous.version}: this copy lacks the git history to build it.\n`,
  );
}

async function readSchemaVersion(): Promise<string> {
  return (await database.pool.query('select version from trunkline.schema_version')).rows[0]
    .version;
}

it.runIf(hasHistory)(
  `keeps the server and library of ${previous.version} working during the upgrade`,
  { timeout: 300_000 },
  async () => {
    const released = await buildCommit(previous.commit);
    const environment = { DATABASE_URL: database.url };
    const old = await startServerProcess(released, environment);
    expect(await readSchemaVersion()).toBe(previous.version);

    const traffic = new Traffic([old.url], database.pool);
    onTestFinished(() => traffic.stop());
    await traffic.start();
    traffic.addLibrary(released.library);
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
