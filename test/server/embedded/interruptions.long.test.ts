import { watch } from 'node:fs';
import { appendFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { startEmbeddedPostgres } from '../../../src/server/embedded/index.ts';
import { temporaryDirectory } from './temporary-directory.ts';
import { query, readPostmasterPid, startTestPostgres } from './test-postgres.ts';

async function startAndStop(dataDirectory: string, signal: AbortSignal): Promise<void> {
  const options = { dataDirectory, log: () => {}, settings: { fsync: 'off' }, signal };
  await (await startEmbeddedPostgres(options)).stop();
}

describe('The embedded PostgreSQL', () => {
  /** Shared by most tests, each of which starts on what the one before left: creating one takes longest. */
  let directory: string;

  beforeAll(async () => {
    let cleanUp = async () => {};
    directory = await temporaryDirectory((action) => {
      cleanUp = action;
    });
    await startAndStop(directory, new AbortController().signal);
    return cleanUp;
  });

  it('is started again when it ends while it recovers its data', async () => {
    const { connectionString } = await startTestPostgres(directory);
    const killed = await readPostmasterPid(directory);
    process.kill(killed, 'SIGKILL');
    const recovering = await vi.waitFor(
      async () => {
        const pid = await readPostmasterPid(directory);
        // The file is empty for a moment.
        expect(pid).toBeGreaterThan(0);
        expect(pid).not.toBe(killed);
        return pid;
      },
      { timeout: 60_000, interval: 1 },
    );
    process.kill(recovering, 'SIGKILL');
    await vi.waitFor(() => query(connectionString, 'select'), 60_000);
  });

  it('leaves nothing running when it is stopped while it is started again', async () => {
    const { messages, stop } = await startTestPostgres(directory);
    process.kill(await readPostmasterPid(directory), 'SIGKILL');
    await vi.waitFor(() => expect(messages.join()).toContain('Restarting it'), 60_000);
    await stop();
    // This would be refused if the restart had left a PostgreSQL running.
    const { connectionString } = await startTestPostgres(directory);
    expect(await query(connectionString, 'select 1')).toEqual([[1]]);
  });

  it('says why it cannot be started again', async () => {
    const directory = await temporaryDirectory();
    const { ended, stop } = await startTestPostgres(directory);
    await appendFile(join(directory, 'postgresql', 'postgresql.conf'), 'no_such_setting = 1\n');
    process.kill(await readPostmasterPid(directory), 'SIGKILL');
    const { message } = await ended;
    expect(message).toContain('PostgreSQL exited unexpectedly and could not be restarted');
    expect(message).toContain('no_such_setting');
    await stop();
  });

  it('leaves nothing running when its data directory was deleted', async () => {
    const directory = await temporaryDirectory();
    const { connectionString, stop } = await startTestPostgres(directory);
    await rm(directory, { recursive: true });
    await stop();
    await vi.waitFor(
      () => expect(query(connectionString, 'select')).rejects.toThrow('ECONNREFUSED'),
      60_000,
    );
  });

  it('leaves nothing running when its start is aborted', async () => {
    const reason = new Error('stop');
    const controller = new AbortController();
    const outcome = startAndStop(directory, controller.signal);
    const watcher = watch(join(directory, 'postgresql'), () => controller.abort(reason));
    onTestFinished(() => watcher.close());
    await expect(outcome).rejects.toBe(reason);
    await expect(readPostmasterPid(directory)).rejects.toThrow('ENOENT');
  });

  it('ends its start whenever that is aborted', async () => {
    for (let afterMs = 0; afterMs < 200; afterMs += 10) {
      const signal = AbortSignal.timeout(afterMs);
      await startAndStop(directory, signal).catch((error) => expect(error).toBe(signal.reason));
      await expect(readPostmasterPid(directory)).rejects.toThrow('ENOENT');
    }
  });

  it('refuses the data of another major version and names both', async () => {
    const directory = await temporaryDirectory();
    const first = await startTestPostgres(directory);
    await first.stop();
    const versionFile = join(directory, 'postgresql', 'PG_VERSION');
    await writeFile(versionFile, '15\n');
    await expect(startTestPostgres(directory)).rejects.toThrow(
      /initialized by PostgreSQL version 15, which is not compatible with this version 18/,
    );
    await rm(versionFile);
    await expect(startTestPostgres(directory)).rejects.toThrow('not a database cluster directory');
  });
});
