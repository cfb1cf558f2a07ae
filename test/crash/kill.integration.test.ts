import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Message, type SQS, SQSServiceException } from '@aws-sdk/client-sqs';
import { expect, it, onTestFinished } from 'vitest';
import { query } from '../server/embedded/test-postgres.ts';
import { jsonClient } from '../support/clients.ts';
import { startServerProcess, useCompiledServer } from '../support/compiled-server.ts';
import { useDatabase } from '../support/database.ts';
import { until } from '../support/server-events.ts';
import { Load, missingFrom, receiveEverything } from './load.ts';

const database = useDatabase();
const compiled = useCompiledServer();

/** Queue URLs carry an address of the server, so each server is asked for its own. */
async function queueAt(endpoint: string, name: string): Promise<string> {
  const sqs = jsonClient(endpoint);
  const { QueueUrl = '' } = await sqs.createQueue({ QueueName: name });
  sqs.destroy();
  return QueueUrl;
}

/**
 * Renews the long poll whenever a slow machine lets it run out. The first one must survive broken connections, since it
 * already waits. A later one may meet them with its first receive.
 */
async function pollUntilMessage(sqs: SQS, QueueUrl: string): Promise<Message[]> {
  const poll = async () =>
    (await sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 20 })).Messages ?? [];
  let messages = await poll();
  while (messages.length === 0) {
    messages = await poll().catch((error: unknown) => {
      if (error instanceof SQSServiceException && error.$metadata.httpStatusCode === 503) {
        return [];
      }
      throw error;
    });
  }
  return messages;
}

it('loses nothing acknowledged when the server is killed and starts again', async () => {
  const environment = { DATABASE_URL: database.url };
  const killed = await startServerProcess(compiled, environment);
  const load = new Load(killed.url, await queueAt(killed.url, 'killed'));
  await load.progress(100);
  await killed.kill('SIGKILL');
  await load.stop();
  expect(load.refusals).toEqual([]);
  expect(load.unanswered).toBeGreaterThan(0);

  const restarted = await startServerProcess(compiled, environment);
  const stored = await receiveEverything(restarted.url, await queueAt(restarted.url, 'killed'));
  expect(missingFrom(stored, load.acknowledged)).toEqual([]);
});

it('answers with retryable errors while its connections break, and reconnects by itself', async () => {
  const server = await startServerProcess(compiled, { DATABASE_URL: database.url });
  const queueUrl = await queueAt(server.url, 'cut-off');
  const pollsUrl = await queueAt(server.url, 'polled');
  const sqs = jsonClient(server.url);
  onTestFinished(() => sqs.destroy());
  const poll = pollUntilMessage(sqs, pollsUrl);
  poll.catch(() => {});

  const load = new Load(server.url, queueUrl);
  let broken = 0;
  // A connection that breaks between two statements causes no refusal.
  for (let round = 1; round <= 5 || load.refusals.length === 0; round += 1) {
    await load.progress(100);
    const { rowCount } = await database.pool.query(
      `select pg_terminate_backend(pid)
      from pg_stat_activity
      where datname = current_database()
        and application_name like 'trunkline%'
        and application_name <> 'trunkline test'`,
    );
    broken += rowCount ?? 0;
  }
  await load.progress(100);
  await load.stop();

  expect(broken).toBeGreaterThan(10);
  expect(load.unanswered, server.output()).toBe(0);
  expect(load.refusals.length).toBeGreaterThan(0);
  expect([...new Set(load.refusals)]).toEqual([503]);
  expect((await fetch(`${server.url}/health`)).status).toBe(200);

  await sqs.sendMessage({ QueueUrl: pollsUrl, MessageBody: 'after all' });
  expect((await poll).map(({ Body }) => Body)).toEqual(['after all']);
  const stored = await receiveEverything(server.url, queueUrl);
  expect(missingFrom(stored, load.acknowledged)).toEqual([]);
});

it('loses nothing acknowledged when its own PostgreSQL is killed, and then the server', {
  timeout: 240_000,
}, async () => {
  const dataDirectory = await mkdtemp(join(tmpdir(), 'trunkline-test-'));
  onTestFinished(() => rm(dataDirectory, { recursive: true, force: true }));
  const environment = { TRUNKLINE_DATA_DIR: dataDirectory };
  const server = await startServerProcess(compiled, environment);
  const load = new Load(server.url, await queueAt(server.url, 'durable'));
  await load.progress(100);

  // A kill spares the operating system's cache, so only the settings show that a power cut would lose nothing.
  const url = (await readFile(join(dataDirectory, 'connection-url'), 'utf8')).trim();
  const settings = `select name from pg_settings
    where name in ('fsync', 'full_page_writes', 'synchronous_commit') and setting = 'on'`;
  expect(await query(url, settings)).toHaveLength(3);

  const pidFile = await readFile(join(dataDirectory, 'postgresql/postmaster.pid'), 'utf8');
  process.kill(Number.parseInt(pidFile, 10), 'SIGKILL');
  await until(() => load.refusals.length > 0);
  await load.progress(100);
  expect([...new Set(load.refusals)]).toEqual([503]);
  expect(load.unanswered).toBe(0);

  await server.kill('SIGKILL');
  await load.stop();
  const restarted = await startServerProcess(compiled, environment);
  const stored = await receiveEverything(restarted.url, await queueAt(restarted.url, 'durable'));
  expect(missingFrom(stored, load.acknowledged)).toEqual([]);
});
