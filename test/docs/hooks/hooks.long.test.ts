import { existsSync } from 'node:fs';
import { cp, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { prerequisite } from '../../support/prerequisites.ts';
import { awsEnvironment, isRunnable, type Program, startProgram } from '../../support/programs.ts';
import { pythonWith } from '../../support/python.ts';
import { requiresSignatures, useServer } from '../../support/server.ts';
import { toolsDirectory } from '../../support/tools.ts';
import { expectTransactionalSends, hooks } from './scenario.ts';

const database = useDatabase();
const server = useServer(database, requiresSignatures);

const autoloader = join(toolsDirectory, 'php/vendor/autoload.php');
const python = pythonWith('celery, boto3, pycurl, django, psycopg');
const hasCelery = prerequisite('Celery with Django', python !== undefined);
const hasGo = prerequisite('Go', isRunnable('go', 'version'));
const hasSpring = prerequisite('Spring Cloud AWS', existsSync(join(toolsDirectory, 'jars')));
const hasAsyncAws = prerequisite('AsyncAws', existsSync(autoloader));

/** Copies the programs to a directory in which they may write. */
async function copyPrograms(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'trunkline-hooks-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  await cp(import.meta.dirname, directory, { recursive: true });
  return directory;
}

it.runIf(hasGo)('the Go SDK sends in a transaction', { timeout: 600_000 }, async () => {
  const cwd = await copyPrograms();
  await cp(join(hooks, 'sqstx.go'), join(cwd, 'sqstx/sqstx.go'));
  await expectTransactionalSends(database, server, 'go', ['go', 'run', '.'], { cwd });
});

it.runIf(hasSpring)("the Java SDK and SqsTemplate send in Spring's transaction", async () => {
  const cwd = await copyPrograms();
  const classPath = ['-cp', `.${delimiter}${join(toolsDirectory, 'jars/*')}`];
  const sources = ['Sender.java', join(hooks, 'TransactionalHttpClient.java')];
  const javac = startProgram('javac', [...classPath, '-encoding', 'UTF-8', '-d', '.', ...sources], {
    cwd,
  });
  expect(await javac.ended, javac.output()).toBe(0);
  await expectTransactionalSends(database, server, 'java', ['java', ...classPath, 'Sender'], {
    cwd,
    moreBodies: ['template', 'after the commit', 'after the rollback'],
  });
});

it.runIf(hasAsyncAws)("AsyncAws sends in PDO's transaction", () =>
  expectTransactionalSends(database, server, 'php', ['php', 'sender.php', autoloader], {
    moreBodies: ['resolved', 'awaited', 'awaited'],
  }),
);

it.runIf(hasCelery)(
  'Celery runs committed tasks only, and loses no retry',
  { timeout: 180_000 },
  async () => {
    const { pool, url: databaseUrl } = database;
    await pool.query('create table runs (name text)');
    const cwd = await copyPrograms();
    const environment = {
      ...awsEnvironment(server.url),
      PYTHONPATH: hooks,
      PYTHONDONTWRITEBYTECODE: '1',
    };
    const start = (...arguments_: string[]): Program =>
      startProgram(python ?? '', arguments_, { cwd, databaseUrl, environment });

    const sender = start('-c', 'import tasks; tasks.enqueue()');
    expect(await sender.ended, sender.output()).toBe(0);
    const worker = start('-m', 'celery', '-A', 'tasks', 'worker', '--concurrency=2');
    // A warm shutdown also ends the worker's child processes.
    onTestFinished(async () => {
      worker.child.kill('SIGTERM');
      await worker.ended;
    });

    // Tasks are acknowledged late, so an empty queue means that all have run.
    const remaining = `select from trunkline.message_peek('celery', 1)`;
    await expect
      .poll(async () => (await pool.query(remaining)).rowCount, { timeout: 120_000 })
      .toBe(0);
    const { rows } = await pool.query('select name from runs');
    expect(rows.map(({ name }) => name).sort(), worker.output()).toEqual([
      'after the group',
      'committed',
      'member 1',
      'member 2',
      'on commit',
      'outside',
      'replacement',
      'retried',
    ]);
  },
);
