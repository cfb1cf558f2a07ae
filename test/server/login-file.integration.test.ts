import { mkdir, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import {
  type ServerProcess,
  startServerProcess,
  useCompiledServer,
} from '../support/compiled-server.ts';
import { useDatabase } from '../support/database.ts';
import { createQueue, receive } from '../support/plain-requests.ts';
import { listProcesses } from '../support/processes.ts';
import { temporaryDirectory } from './embedded/temporary-directory.ts';

const main = useDatabase();
const other = useDatabase();
const compiled = useCompiledServer();

const [first = '', second = ''] = ['first', 'second'].map((name) => `${name}_${process.pid}`);

beforeAll(async () => {
  await main.pool.query(
    `create role ${first} login superuser; create role ${second} login superuser`,
  );
});
afterAll(async () => {
  // Citus 13 crashes if the new owner is given as current_user.
  const { rows } = await main.pool.query('select quote_ident(current_user) as owner');
  for (const { pool } of [main, other]) {
    await pool.query(
      `reassign owned by ${first}, ${second} to ${rows[0].owner}; drop owned by ${first}, ${second}`,
    );
  }
  await main.pool.query(`drop role ${first}, ${second}`);
});

function urlOf(database: { url: string }, username: string, password: string): string {
  return Object.assign(new URL(database.url), { username, password }).href;
}

async function setPassword(user: string, password: string): Promise<void> {
  await main.pool.query(`alter role ${user} password '${password}'`);
}

/** Replaces the file as Kubernetes updates a mounted Secret: by swapping a link to its directory. */
async function mount(directory: string, text: string): Promise<string> {
  const version = join(directory, `..${performance.now()}`);
  await mkdir(version);
  await writeFile(join(version, 'url'), `${text}\n`);
  await symlink(version, join(directory, '..new'));
  await rename(join(directory, '..new'), join(directory, '..data'));
  return join(directory, '..data/url');
}

async function disconnect(): Promise<void> {
  await main.pool.query(
    'select pg_terminate_backend(pid, 10000) from pg_stat_activity where usename = any($1)',
    [[first, second]],
  );
}

async function connectionsOf(user: string): Promise<string[]> {
  const { rows } = await main.pool.query(
    'select application_name from pg_stat_activity where usename = $1',
    [user],
  );
  return rows.map((row) => row.application_name);
}

async function untilOk(url: string): Promise<void> {
  await expect.poll(async () => (await fetch(url)).status).toBe(200);
}

const warningsOf = (server: ServerProcess) => server.output().match(/last good.*/g) ?? [];

it('gives the current user and password to every kind of connection', async () => {
  const directory = await temporaryDirectory();
  await setPassword(first, 'secret-1');
  const direct = new URL(urlOf(main, first, 'secret-1'));
  direct.searchParams.set('connect_timeout', '9');
  const server = await startServerProcess(compiled, {
    DATABASE_URL_FILE: await mount(directory, urlOf(main, first, 'secret-1')),
    TRUNKLINE_DIRECT_DATABASE_URL: direct.href,
    TRUNKLINE_ADMIN_PORT: '0',
    LOG_LEVEL: 'info',
  });
  const queueUrl = await createQueue(server.url, 'rotated');
  await expect.poll(server.output).toContain('The console is at');
  const adminUrl = /health checks are at (\S+)\./.exec(server.output())?.[1];

  await setPassword(second, 'secret-2');
  await mount(directory, urlOf(main, second, 'secret-2'));
  await setPassword(first, 'revoked');
  await disconnect();

  await untilOk(`${server.url}/?Action=ListQueues`);
  await untilOk(`${adminUrl}/health/ready`);
  await untilOk(`${adminUrl}/console/api/queues`);
  receive(server.url, queueUrl, { WaitTimeSeconds: 20 }).catch(() => {});
  const names = ['', ' polling', ' maintenance', ' watcher', ' console'].map(
    (use) => `trunkline${use}`,
  );
  await expect.poll(() => connectionsOf(second)).toEqual(expect.arrayContaining(names));
  expect(server.output().match(/use the new login in DATABASE_URL_FILE/g)).toHaveLength(1);
  expect(server.output()).not.toContain('secret-');
});

it('keeps the last good login and warns once, also for workers that start later', async () => {
  const directory = await temporaryDirectory();
  await setPassword(first, 'secret-1');
  const path = await mount(directory, urlOf(main, first, 'secret-1'));
  const server = await startServerProcess(compiled, {
    DATABASE_URL_FILE: path,
    TRUNKLINE_WORKERS: '2',
    LOG_LEVEL: 'info',
  });
  const queueUrl = await createQueue(server.url, 'kept');
  await setPassword(first, 'secret-2');
  await mount(directory, urlOf(main, first, 'secret-2'));
  await disconnect();
  await untilOk(`${queueUrl}?Action=GetQueueAttributes`);
  await expect.poll(server.output).toContain('use the new login');

  await rm(path);
  await expect.poll(() => warningsOf(server)).toHaveLength(1);
  await mount(directory, 'secret-3');
  await expect.poll(() => warningsOf(server)).toHaveLength(2);
  await mount(directory, urlOf(other, first, 'secret-4'));
  await expect.poll(() => warningsOf(server)).toHaveLength(3);
  for (const { pid, command } of await listProcesses()) {
    if (command.includes(compiled.main) && pid !== server.pid) {
      process.kill(pid, 'SIGKILL');
    }
  }
  await expect.poll(() => server.output().match(/Starting a replacement/g)).toHaveLength(2);
  await untilOk(`${queueUrl}?Action=GetQueueAttributes`);

  expect(warningsOf(server)).toEqual([
    expect.stringContaining('DATABASE_URL_FILE: the file cannot be read: ENOENT'),
    expect.stringContaining('DATABASE_URL_FILE: the connection string must be a URL'),
    expect.stringContaining('DATABASE_URL_FILE now names another database'),
  ]);
  expect(server.output()).not.toContain('secret-');
});

it('follows each database in TRUNKLINE_DATABASES_FILE', async () => {
  const directory = await temporaryDirectory();
  const list = (password: string) =>
    `main: ${urlOf(main, first, password)}\nother: { url: '${urlOf(other, second, password)}', queues: [there] }`;
  await setPassword(first, 'secret-1');
  await setPassword(second, 'secret-1');
  const path = await mount(directory, list('secret-1'));
  const server = await startServerProcess(compiled, { TRUNKLINE_DATABASES_FILE: path });
  const queueUrl = await createQueue(server.url, 'there');

  await setPassword(first, 'secret-2');
  await setPassword(second, 'secret-2');
  await writeFile(path, list('secret-2'));
  await disconnect();

  await untilOk(`${queueUrl}?Action=SendMessage&MessageBody=x`);
  await expect
    .poll(async () => (await fetch(`${server.url}/health`)).json())
    .toEqual({ status: 'ok' });
});
