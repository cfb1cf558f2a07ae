import { existsSync } from 'node:fs';
import { appendFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../server/embedded/temporary-directory.ts';
import { readPostmasterPid } from '../server/embedded/test-postgres.ts';
import {
  runServerProcess,
  startServerProcess,
  useCompiledServer,
} from '../support/compiled-server.ts';
import { useDatabase } from '../support/database.ts';
import { useDatabaseProxy } from '../support/database-proxy.ts';

const empty = useDatabase({ isMigrated: false });
const proxy = useDatabaseProxy(empty);
const compiled = useCompiledServer();

/** A port that another program listens on. */
async function takenPort(): Promise<string> {
  const server = createServer();
  onTestFinished(() => {
    server.close();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = server.address();
  return typeof address === 'object' && address !== null ? `${address.port}` : '';
}

it.each(['1', '2'])(
  'finds a taken port before anything is set up (workers: %s)',
  async (workers) => {
    const PORT = await takenPort();
    const dataDirectory = join(await temporaryDirectory(), 'data');
    const settings = { PORT, TRUNKLINE_WORKERS: workers };
    const embedded = await runServerProcess(compiled, {
      ...settings,
      TRUNKLINE_DATA_DIR: dataDirectory,
    });
    expect(embedded).toMatchObject({
      exitCode: 1,
      output: `Another program is already listening on this address: listen EADDRINUSE: address already in use 127.0.0.1:${PORT}. Stop it, or set PORT to a free port.\n`,
    });
    expect(existsSync(dataDirectory)).toBe(false);

    const given = await runServerProcess(compiled, { ...settings, DATABASE_URL: empty.url });
    expect(given).toEqual(embedded);
    const schema = await empty.pool.query(`select to_regnamespace('trunkline') as schema`);
    expect(schema.rows).toEqual([{ schema: null }]);
  },
);

it.each(['192.0.2.1', 'no-such-host.invalid'])(
  'names the setting of an address that is not of this machine, %s',
  async (HOST) => {
    const { exitCode, output } = await runServerProcess(compiled, {
      HOST,
      TRUNKLINE_ALLOW_ANONYMOUS: 'true',
      DATABASE_URL: empty.url,
    });
    expect(exitCode).toBe(1);
    expect(output).toMatch(/^HOST is not an address of this machine: .*\. Set it to one, .*\.\n$/);
  },
);

it('fails and says so when its embedded PostgreSQL was killed and does not start again', async () => {
  const directory = await temporaryDirectory();
  const server = await startServerProcess(compiled, { TRUNKLINE_DATA_DIR: directory });
  await appendFile(join(directory, 'postgresql', 'postgresql.conf'), 'no_such_setting = 1\n');
  process.kill(await readPostmasterPid(directory), 'SIGKILL');
  await vi.waitFor(() => expect(server.output()).toContain('could not be restarted'), 60_000);
  expect(await server.kill('SIGCONT')).toBe(1);
});

/** The database goes away when a statement with this text reaches it, and comes back after a while, or does not. */
function goesAwayAt(text: string, comesBack: boolean): void {
  proxy.onSent = (sent) => {
    if (sent.includes(text)) {
      proxy.onSent = () => {};
      proxy.refuse(true);
      setTimeout(() => proxy.refuse(!comesBack), 700);
    }
  };
  onTestFinished(() => proxy.refuse(false));
}

it.each([
  ['while it migrates', 'create table trunkline.messages', '1'],
  ['while it opens the server', 'update trunkline.settings', '1'],
  ['while it opens several', 'update trunkline.settings', '2'],
])('continues its start when the database goes away %s', async (_when, text, workers) => {
  await empty.pool.query('drop schema if exists trunkline cascade');
  goesAwayAt(text, true);
  const server = await startServerProcess(compiled, {
    DATABASE_URL: proxy.url,
    TRUNKLINE_WORKERS: workers,
  });
  expect((await fetch(`${server.url}/health`)).status).toBe(200);
  expect(server.output()).toMatch(/Waiting up to \d+ s for the database/);
  await server.kill('SIGTERM');
});

it('gives up its start after some time when the database stays away', async () => {
  await empty.pool.query('drop schema if exists trunkline cascade');
  goesAwayAt('create table trunkline.messages', false);
  const { exitCode, output } = await runServerProcess(compiled, {
    DATABASE_URL: proxy.url,
    TRUNKLINE_DATABASE_WAIT_SECONDS: '3',
  });
  expect(exitCode).toBe(1);
  expect(output).toMatch(/cannot be reached/);
  expect(output).not.toContain('    at ');
});
