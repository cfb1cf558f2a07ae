import { randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { awsEnvironment, type Program, startProgram } from '../support/programs.ts';
import { pythonWith } from '../support/python.ts';
import { openServer } from '../support/server.ts';

/** Runs Celery's recipe as the guide prints it, with a key that can only send and receive. */

const database = useDatabase();
const encryptionKey = randomBytes(32);
const { runJson } = commandsFor(
  { DATABASE_URL: database.url, TRUNKLINE_ENCRYPTION_KEY: encryptionKey.toString('base64') },
  { allowsRemarks: true },
);
const python = pythonWith('celery, boto3, pycurl');
const hasCelery = prerequisite('Celery', python !== undefined);

const page = await readFile(
  resolve(import.meta.dirname, '../../docs/guides/sqs-clients.md'),
  'utf8',
);
const [, recipe = '', predefinedQueues = ''] =
  /## Celery.*?```python\n(.*?)```.*?```python\n(.*?)```/s.exec(page) ?? [];

const webhook = `
import time

def record(event: str) -> None:
    with open("calls", "a") as calls:
        calls.write(event + " ")

def call_webhook(tenant: str) -> None:
    if tenant == "down":
        record("refused")
        raise ConnectionError()
    record("+" + tenant)
    time.sleep(0.5)
    record("-" + tenant)
`;

it.runIf(hasCelery)('keeps to a limit and to priorities, and retries without a slot', async () => {
  const { pool } = database;
  await pool.query(`select trunkline.create_queue('celery', '{"VisibilityTimeout": 600}')`);
  await pool.query(`select trunkline.set_queue_limits('celery', max_in_flight => 1)`);
  const key = await runJson([
    'keys',
    'create',
    'celery',
    '--allow',
    'send,receive',
    '--queues',
    'celery',
  ]);
  const server = await openServer(database.url, {
    access: { rootKey: undefined, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false },
  });
  onTestFinished(() => server.close());
  const cwd = await mkdtemp(join(tmpdir(), 'trunkline-celery-'));
  onTestFinished(() => rm(cwd, { recursive: true }));
  const tasks = (recipe + predefinedQueues + webhook)
    .replaceAll('127.0.0.1:9324', new URL(server.url).host)
    .replace('any:any', `${key.accessKeyId}:${key.secretAccessKey}`);
  await writeFile(join(cwd, 'tasks.py'), tasks);
  const start = (...arguments_: string[]): Program =>
    startProgram(python ?? '', arguments_, { cwd, environment: awsEnvironment(server.url) });

  // The tasks are sent once the worker is ready, since one that has waited ten seconds may go before a priority.
  await pool.query(`select trunkline.pause_queue('celery')`);
  const worker = start('-m', 'celery', '-A', 'tasks', 'worker', '--concurrency=4', '-l', 'info');
  // A warm shutdown also ends the worker's child processes.
  onTestFinished(async () => {
    worker.child.kill('SIGTERM');
    await worker.ended;
  });
  await expect.poll(worker.output, { timeout: 60_000 }).toContain('ready.');
  const sender = start(
    '-c',
    'from tasks import enqueue; enqueue("a"); enqueue("b"); enqueue("down", 1); enqueue("urgent", 2)',
  );
  expect(await sender.ended, sender.output()).toBe(0);
  await pool.query(`select trunkline.resume_queue('celery')`);

  const remaining = async (): Promise<unknown[]> => {
    const { rows } = await pool.query(
      `select state, message_attributes -> 'Trunkline.Priority' ->> 'StringValue' as priority
      from trunkline.message_peek('celery', 10)`,
    );
    return rows;
  };
  await expect.poll(remaining, { timeout: 30_000 }).toEqual([{ state: 'delayed', priority: '1' }]);
  expect(await readFile(join(cwd, 'calls'), 'utf8')).toBe('+urgent -urgent refused +a -a +b -b ');
});
