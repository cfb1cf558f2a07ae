import { chmod, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from 'pg';
import { describe, expect, inject, it, onTestFinished } from 'vitest';
import { startEphemeralPostgres } from '../../src/server/embedded/index.ts';
import { createTemporaryDirectory } from '../../src/server/embedded/temporary-directory.ts';
import { startTestDatabase } from '../../src/testing/index.ts';
import { useDatabase } from '../support/database.ts';
import { call, receive, send } from '../support/plain-requests.ts';
import { type Program, startProgram, useCompiledPackage } from '../support/programs.ts';

const compiled = useCompiledPackage();
const live = useDatabase();
const patiently = { timeout: 60_000 };

async function emptyDirectory(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 'trunkline-test-'));
  onTestFinished(() => rm(path, { recursive: true, force: true }));
  // Under root, PostgreSQL runs as another user.
  await chmod(path, 0o755);
  return path;
}

async function query(connectionString: string, text: string): Promise<unknown[]> {
  const client = new Client({ connectionString });
  await client.connect();
  return (await client.query(text).finally(() => client.end())).rows;
}

async function printed(program: Program, pattern: RegExp): Promise<string> {
  await expect.poll(program.output, patiently).toMatch(pattern);
  return pattern.exec(program.output())?.[1] ?? '';
}

describe('serve --ephemeral', () => {
  it.each(['SIGTERM', 'SIGKILL'] as const)('leaves nothing behind after %s', async (signal) => {
    const [TMPDIR, cwd] = [await emptyDirectory(), await emptyDirectory()];
    await writeFile(join(cwd, 'queues.yaml'), 'queues: { orders: {} }');
    const flags = ['--ephemeral', '--port', '0', '--queues-file', 'queues.yaml'];
    const server = startProgram(
      process.execPath,
      [join(compiled.directory, 'dist/cli/main.js'), 'serve', ...flags],
      { cwd, databaseUrl: live.url, environment: { TMPDIR } },
    );
    const url = await printed(server, /listens on (\S+)\.\n/);
    expect(server.output()).toContain('ignores DATABASE_URL');
    expect(server.output()).toContain('+ orders');
    for (const _test of [1, 2]) {
      await send(url, 'orders');
      expect(await call(url, 'PurgeQueue', { QueueUrl: 'orders' })).toMatchObject({ status: 200 });
    }
    expect(await receive(url, 'orders')).toEqual([]);
    expect((await live.pool.query('select from trunkline.queues')).rows).toEqual([]);
    expect(await readdir(TMPDIR)).toHaveLength(1);

    server.child.kill(signal);
    await server.ended;
    await expect.poll(() => readdir(TMPDIR), patiently).toEqual([]);
    expect(await readdir(cwd)).toEqual(['queues.yaml']);
  });
});

describe('The embedded test database', () => {
  it('starts from a cached template, which holds no data and is replaced when damaged', async () => {
    const cacheDirectory = await emptyDirectory();
    async function installedAt(): Promise<unknown> {
      const { connectionString, stop } = await startEphemeralPostgres({ cacheDirectory });
      onTestFinished(stop);
      await query(connectionString, 'create table once ()');
      const rows = await query(
        connectionString,
        'select installed_at from trunkline.schema_version',
      );
      await stop();
      return rows;
    }
    const first = await installedAt();
    expect(await installedAt()).toEqual(first);

    const [template = ''] = await readdir(cacheDirectory);
    await writeFile(join(cacheDirectory, template, 'postgresql/global/pg_control'), '');
    expect(await installedAt()).not.toEqual(first);
    expect(await readdir(cacheDirectory)).toEqual([template]);
  });

  it("removes the directories of dead processes, and no one else's", async () => {
    const parent = await emptyDirectory();
    const own = await createTemporaryDirectory(parent);
    onTestFinished(own.remove);
    // Beyond the highest process ID of any system.
    await mkdtemp(own.path.replace(/\d+-\w+$/, '99999999-'));
    const next = await createTemporaryDirectory(parent);
    await next.remove();
    expect((await readdir(parent)).map((name) => join(parent, name))).toEqual([own.path]);
  });

  it("works with the CommonJS library's error classes, as under Jest", async () => {
    const script = `
      const { DeadLetterError } = require('./library/dist/client/index.js');
      require('./library/dist/testing/commonjs.js').startTestDatabase({
        declarations: { queues: { failed: {}, orders: { attributes: {
          RedrivePolicy: { deadLetterTargetArn: 'failed', maxReceiveCount: 5 } } } } },
      }).then(async ({ trunkline, drain, stop }) => {
        await trunkline.sendMessage({ queueName: 'orders', messageBody: 'a' });
        const [{ outcome }] = await drain('orders', async () => { throw new DeadLetterError('No.'); });
        console.log(outcome);
        await stop();
      });`;
    const program = startProgram(process.execPath, ['--eval', script]);
    expect([await program.ended, program.output()]).toEqual([0, 'deadLettered\n']);
  });
});

describe('A test database on a given server', () => {
  const postgresUrl = inject('administrationUrl');

  it('refuses a URL whose database is in use by Trunkline', async () => {
    await expect(startTestDatabase({ postgresUrl: live.url })).rejects.toThrow('in production');
    await expect(startTestDatabase({ postgresUrl: 'postgres:///a?dbname=b' })).rejects.toThrow(
      'path',
    );
  });

  it('is dropped by the next start after a crash, while one in use is kept', async () => {
    const inUse = await startTestDatabase({ postgresUrl });
    onTestFinished(inUse.stop);
    const script = `
      import { startTestDatabase } from 'trunkline/testing';
      const { url } = await startTestDatabase({ postgresUrl: process.env.DATABASE_URL });
      console.log(new URL(url).pathname);`;
    const crashing = startProgram(process.execPath, ['--input-type=module', '--eval', script], {
      databaseUrl: postgresUrl,
    });
    const name = await printed(crashing, /\/(trunkline_testing_\w+)\n/);
    const exists = async (wanted: string) =>
      (await query(postgresUrl, `select from pg_database where datname = '${wanted}'`)).length > 0;
    expect(await exists(name)).toBe(true);
    crashing.child.kill('SIGKILL');
    const sessions = `select from pg_stat_activity where '${name}' in (datname, application_name)`;
    await expect.poll(() => query(postgresUrl, sessions), patiently).toEqual([]);

    const next = await startTestDatabase({ postgresUrl });
    await next.stop();
    expect(await exists(name)).toBe(false);
    expect(await exists(new URL(next.url).pathname.slice(1))).toBe(false);

    const client = await inUse.pool.connect();
    await client.query(`begin; select trunkline.create_queue('forgotten')`);
    await expect(inUse.reset()).rejects.toThrow(/open transaction.*forgotten/);
  });
});
