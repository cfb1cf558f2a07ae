import { spawn } from 'node:child_process';
import { chown, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { startOwnerProcess } from './owner-process.ts';
import { temporaryDirectory } from './temporary-directory.ts';
import { query, readPostmasterPid, startTestPostgres } from './test-postgres.ts';

describe('After kill -9', () => {
  it('leaves no PostgreSQL of a killed server, and keeps the data', async () => {
    const directory = await temporaryDirectory();
    const owner = await startOwnerProcess(directory);
    await query(owner.connectionString, 'create table kept as select 1 as value');

    const refused = startTestPostgres(directory);
    await expect(refused).rejects.toThrow(
      `process ${owner.pid}. Stop it first (kill ${owner.pid})`,
    );
    await owner.kill();

    // No other start is needed for that.
    await vi.waitFor(() => expect(readPostmasterPid(directory)).rejects.toThrow('ENOENT'), 60_000);
    const { connectionString } = await startTestPostgres(directory);
    expect(connectionString).toBe(owner.connectionString);
    expect(await query(connectionString, 'select value from kept')).toEqual([[1]]);
  });

  it('waits for the PostgreSQL of a killed server', async () => {
    const directory = await temporaryDirectory();
    const owner = await startOwnerProcess(directory);
    await query(owner.connectionString, 'create table kept as select 1 as value');
    await owner.kill();
    const { connectionString } = await startTestPostgres(directory);
    expect(await query(connectionString, 'select value from kept')).toEqual([[1]]);
  });

  it('recovers the data when the server and its PostgreSQL were killed', async () => {
    const directory = await temporaryDirectory();
    const owner = await startOwnerProcess(directory);
    await query(owner.connectionString, 'create table kept as select 1 as value');
    const postmaster = await readPostmasterPid(directory);
    // Otherwise it could shut down cleanly before the second signal.
    process.kill(postmaster, 'SIGSTOP');
    await owner.kill();
    process.kill(postmaster, 'SIGKILL');

    const { connectionString } = await startTestPostgres(directory);
    expect(await query(connectionString, 'select value from kept')).toEqual([[1]]);
  });

  it('says what to do when another process has the pid of PostgreSQL, and sends it no signal', async () => {
    const directory = await temporaryDirectory();
    const first = await startTestPostgres(directory);
    await first.stop();
    const pidFile = join(directory, 'postgresql', 'postmaster.pid');
    const { uid, gid } = await stat(directory);
    const other = spawn('sleep', ['60'], { uid, gid });
    onTestFinished(() => {
      other.kill();
    });
    await writeFile(pidFile, `${other.pid}\n`);
    await chown(pidFile, uid, gid);

    await expect(startTestPostgres(directory)).rejects.toThrow(
      `If process ${other.pid} is not PostgreSQL, delete ${pidFile}`,
    );
    expect(other.kill(0)).toBe(true);
    await rm(pidFile);
    await expect(startTestPostgres(directory)).resolves.toBeDefined();
  });

  it('removes what an interrupted first start left', async () => {
    const directory = await temporaryDirectory();
    const first = await startTestPostgres(directory);
    await first.stop();
    await rename(join(directory, 'postgresql'), join(directory, 'initializing'));
    await writeFile(join(directory, 'connection-url.tmp'), '');
    await startTestPostgres(directory);
    expect((await readdir(directory)).toSorted()).toEqual([
      'connection-url',
      'password',
      'postgres.log',
      'postgres.log.old',
      'postgresql',
    ]);
  });
});
