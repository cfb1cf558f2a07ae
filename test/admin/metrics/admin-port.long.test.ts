import { setTimeout as sleep } from 'node:timers/promises';
import type { SQS } from '@aws-sdk/client-sqs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { QueueList } from '../../../src/admin/console/shapes.ts';
import { AdminServer } from '../../../src/server/admin-server.ts';
import { jsonClient } from '../../support/clients.ts';
import {
  runServerProcess,
  type ServerProcess,
  startServerProcess,
  useCompiledServer,
} from '../../support/compiled-server.ts';
import { useDatabase } from '../../support/database.ts';
import { useDatabaseProxy } from '../../support/database-proxy.ts';
import { untilStatementsWait } from '../../support/locks.ts';
import { listProcesses } from '../../support/processes.ts';
import { openSession } from '../../support/sessions.ts';
import { adminUrlOf, scrape, sum } from './scrapes.ts';

const database = useDatabase();
const proxy = useDatabaseProxy(database);
const compiled = useCompiledServer();

/** Figures are shared for two seconds, and count deltas are folded every two. */
const until = { timeout: 60_000, interval: 200 };

async function start(
  settings: Record<string, string> = {},
): Promise<{ server: ServerProcess; adminUrl: string; sqs: SQS }> {
  const server = await startServerProcess(compiled, {
    DATABASE_URL: database.url,
    TRUNKLINE_ADMIN_PORT: '0',
    // A shutdown waits for statements that get no answer.
    TRUNKLINE_STATEMENT_TIMEOUT_SECONDS: '2',
    ...settings,
  });
  const sqs = jsonClient(server.url);
  onTestFinished(() => sqs.destroy());
  return { server, adminUrl: adminUrlOf(server), sqs };
}

async function health(adminUrl: string, check: 'live' | 'ready') {
  const response = await fetch(`${adminUrl}/health/${check}`);
  return { status: response.status, body: await response.json() };
}

it('responds to HEAD on every health and metrics route', async () => {
  const { adminUrl } = await start();
  for (const path of ['/health', '/health/live', '/health/ready', '/metrics']) {
    expect([path, (await fetch(adminUrl + path, { method: 'HEAD' })).status]).toEqual([path, 200]);
  }
});

describe('The metrics', () => {
  it('have requests by action and code, and the messages in them', async () => {
    const { server, adminUrl, sqs } = await start();
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'requests' });
    const Entries = ['a', 'b', 'c'].map((Id) => ({ Id, MessageBody: Id }));
    await sqs.sendMessageBatch({ QueueUrl, Entries });
    await sqs.receiveMessage({ QueueUrl, MaxNumberOfMessages: 10 });
    await sqs.receiveMessage({ QueueUrl });
    await expect(sqs.getQueueUrl({ QueueName: 'unknown' })).rejects.toThrow();
    await fetch(server.url, {
      method: 'POST',
      headers: { 'x-amz-target': 'AmazonSQS.MadeUp' },
    });
    const series = await scrape(adminUrl);

    const count = (action: string, code: string) =>
      series.get(`trunkline_request_duration_seconds_count{action="${action}",code="${code}"}`);
    expect(count('SendMessageBatch', 'OK')).toBe(1);
    expect(count('ReceiveMessage', 'OK')).toBe(2);
    expect(count('GetQueueUrl', 'QueueDoesNotExist')).toBe(1);
    expect(count('unknown', 'InvalidAction')).toBe(1);
    expect(series.get('trunkline_request_messages_sum{action="SendMessageBatch"}')).toBe(3);
    expect(series.get('trunkline_request_messages_sum{action="ReceiveMessage"}')).toBe(3);
    // Empty receives.
    expect(series.get('trunkline_request_messages_bucket{le="0",action="ReceiveMessage"}')).toBe(1);
  });

  it('have the process, its connections, and the version', async () => {
    const { adminUrl } = await start({ TRUNKLINE_POOL_SIZE: '7' });
    const series = await scrape(adminUrl);
    expect(series.get('trunkline_pool_connections_limit')).toBe(7);
    expect(series.get('trunkline_pool_connections{state="active"}')).toBe(0);
    expect(series.get('trunkline_pool_waiting_statements')).toBe(0);
    expect(series.get('trunkline_commit_horizon_lag_seconds')).toBeGreaterThanOrEqual(0);
    expect(sum(series, 'trunkline_build_info', 'version="')).toBe(1);
    expect(series.get('process_resident_memory_bytes')).toBeGreaterThan(1_000_000);
    expect(series.get('process_start_time_seconds')).toBeGreaterThan(0);
  });

  it('have what waits in queues', async () => {
    const { adminUrl, sqs } = await start();
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'figures' });
    for (const DelaySeconds of [0, 0, 0, 900]) {
      await sqs.sendMessage({ QueueUrl, MessageBody: 'x', DelaySeconds });
    }
    const { Messages = [] } = await sqs.receiveMessage({ QueueUrl });
    await sqs.deleteMessage({ QueueUrl, ReceiptHandle: Messages[0]?.ReceiptHandle });
    await sqs.receiveMessage({ QueueUrl });
    const labels = 'account="000000000000",queue="figures"';
    await expect
      .poll(async () => {
        const series = await scrape(adminUrl);
        return [
          series.get(`trunkline_queue_messages{${labels},state="visible"}`),
          series.get(`trunkline_queue_messages{${labels},state="in_flight"}`),
          series.get(`trunkline_queue_messages{${labels},state="delayed"}`),
          series.get(`trunkline_queue_messages_sent_total{${labels}}`),
          series.get(`trunkline_queue_messages_deleted_total{${labels}}`),
        ];
      }, until)
      .toEqual([1, 1, 1, 4, 1]);
    const series = await scrape(adminUrl);
    expect(series.get('trunkline_dead_message_rows')).toBeGreaterThanOrEqual(0);
    const age = series.get(`trunkline_queue_oldest_visible_age_seconds{${labels}}`);
    expect(age).toBeGreaterThan(0);
    expect(age).toBeLessThan(process.uptime());
  });

  it('have the outcomes of SQL traffic', async () => {
    const { adminUrl } = await start();
    await database.pool.query(`
      select trunkline.create_queue('outcomes-dead');
      select trunkline.create_queue('outcomes', '{"RedrivePolicy": {"deadLetterTargetArn": "outcomes-dead", "maxReceiveCount": 2}}');
      select trunkline.send_message('outcomes', 'x') from generate_series(1, 10);
      select trunkline.delete_message('outcomes', receipt_handle) from trunkline.receive_message('outcomes', 4);
      select trunkline.fail_message('outcomes', receipt_handle, 'x', 600) from trunkline.receive_message('outcomes', 3);
      select trunkline.dead_letter_message('outcomes', receipt_handle, 'x') from trunkline.receive_message('outcomes', 2);
      select trunkline.discard_messages('outcomes', array_agg(message_id))
      from trunkline.queue_messages where queue_name = 'outcomes' and state = 'visible';
    `);
    const expected = { sent: 10, deleted: 4, failed: 5, dead_lettered: 2, discarded: 1 };
    await expect
      .poll(async () => {
        const series = await scrape(adminUrl);
        return Object.keys(expected).map((name) =>
          series.get(
            `trunkline_queue_messages_${name}_total{account="000000000000",queue="outcomes"}`,
          ),
        );
      }, until)
      .toEqual(Object.values(expected));
  });

  it('have receives, of a limited number of queues', async () => {
    const { adminUrl, sqs } = await start({ TRUNKLINE_METRICS_QUEUE_LIMIT: '1' });
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'received' });
    await sqs.createQueue({ QueueName: 'quiet' });
    await sqs.receiveMessage({ QueueUrl: 'quiet' });
    await sqs.sendMessage({ QueueUrl, MessageBody: 'x' });
    await sqs.receiveMessage({ QueueUrl });
    await sqs.receiveMessage({ QueueUrl });
    const series = await scrape(adminUrl);
    const labels = 'account="000000000000",queue="received"';
    expect([...series].filter(([name]) => /_(received|empty_receives)_total/.test(name))).toEqual([
      [`trunkline_queue_messages_received_total{${labels}}`, 1],
      [`trunkline_queue_empty_receives_total{${labels}}`, 1],
    ]);
  });

  it('have the age of the oldest snapshot', async () => {
    const { adminUrl } = await start();
    const reader = await openSession(database);
    await reader.query('begin isolation level repeatable read');
    await reader.query('select from trunkline.queues');
    await expect
      .poll(
        async () => (await scrape(adminUrl)).get('trunkline_oldest_snapshot_age_seconds'),
        until,
      )
      .toBeGreaterThan(1);
  });

  it('cost the database one query for all who ask at the same time', async () => {
    const { adminUrl } = await start({ DATABASE_URL: proxy.url });
    let sent = '';
    proxy.onSent = (text) => {
      sent += text;
    };
    const scrapes = await Promise.all(Array.from({ length: 20 }, () => scrape(adminUrl)));
    proxy.onSent = () => {};
    expect(scrapes.map((series) => series.get('trunkline_database_up'))).toEqual(
      scrapes.map(() => 1),
    );
    const [, statementName = 'none'] = /(trunkline_\w+)\0select account_id/.exec(sent) ?? [];
    // It is named when it is prepared, and each time it is run.
    expect(sent.split(statementName)).toHaveLength(1 + 2);
  });

  it('are there without the database, and say that it does not answer', async () => {
    const { adminUrl } = await start({ DATABASE_URL: proxy.url });
    expect((await scrape(adminUrl)).get('trunkline_database_up')).toBe(1);
    // Until the cached result has expired.
    await sleep(2_000);
    proxy.swallowPresent();
    const series = await scrape(adminUrl);
    expect(series.get('trunkline_database_up')).toBe(0);
    expect(series.has('trunkline_dead_message_rows')).toBe(false);
    expect(series.get('trunkline_pool_connections_limit')).toBe(10);
  });

  it('are those of all workers, and one that is killed begins again without the others', async () => {
    const { server, adminUrl, sqs } = await start({ TRUNKLINE_WORKERS: '2' });
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'shared' });
    for (let number = 0; number < 10; number += 1) {
      const client = jsonClient(server.url);
      await client.sendMessage({ QueueUrl, MessageBody: 'x' });
      client.destroy();
    }
    const sendsBy = (series: Map<string, number>, worker: string) =>
      sum(series, 'trunkline_request_duration_seconds_count', 'action="SendMessage"', worker);
    const before = await scrape(adminUrl);
    expect(sendsBy(before, 'worker="1"') + sendsBy(before, 'worker="2"')).toBe(10);
    expect(sendsBy(before, 'worker="1"')).toBeGreaterThan(0);
    expect(sendsBy(before, 'worker="2"')).toBeGreaterThan(0);
    expect(before.get('trunkline_database_up')).toBe(1);
    expect(await health(adminUrl, 'ready')).toEqual({ status: 200, body: { status: 'ok' } });
    // The process of the admin port has no server of its own.
    const list = await fetch(`${adminUrl}/console/api/queues?search=shared`);
    const { queues } = (await list.json()) as QueueList;
    // A message that is sent during a sample counts as delayed until the next one.
    expect(queues.map(({ url, visible, delayed }) => [url, visible + delayed])).toEqual([
      [QueueUrl, 10],
    ]);

    const processes = await listProcesses();
    const killed = processes.find(
      ({ command, pid }) => command.includes(compiled.main) && pid !== server.pid,
    );
    process.kill(killed?.pid ?? 0, 'SIGKILL');
    await vi.waitFor(async () => {
      const after = await scrape(adminUrl);
      const sends = ['worker="1"', 'worker="2"'].map((worker) => [
        sendsBy(before, worker),
        sendsBy(after, worker),
      ]);
      expect(sum(after, 'trunkline_build_info', 'worker="')).toBe(2);
      // One goes on, and its replacement begins at 0 in the place of the other.
      expect(sends.filter(([earlier, later]) => earlier === later)).toHaveLength(1);
      expect(sends.filter(([, later]) => later === 0)).toHaveLength(1);
    }, until);
  });
});

describe('The health checks', () => {
  it('are live and not ready during the start', async () => {
    const stopping = new AbortController();
    const admin = await AdminServer.open({ host: '127.0.0.1', port: 0 }, stopping.signal, {
      logLevel: 'silent',
      trustedProxies: [],
    });
    onTestFinished(() => admin.close());
    expect(await health(admin.url, 'live')).toEqual({ status: 200, body: { status: 'ok' } });
    expect(await health(admin.url, 'ready')).toEqual({
      status: 503,
      body: { status: 'unavailable', reason: 'The server is starting.' },
    });
  });

  it('are not ready while the server finishes its last requests, but live', async () => {
    const { server, adminUrl, sqs } = await start();
    expect(await health(adminUrl, 'ready')).toEqual({ status: 200, body: { status: 'ok' } });
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'last' });
    const holder = await openSession(database);
    await holder.query('begin');
    await holder.query('lock table trunkline.messages in access exclusive mode');
    const sent = sqs.sendMessage({ QueueUrl, MessageBody: 'last' });
    await untilStatementsWait(database.pool, '_send_');
    const ended = server.kill('SIGTERM');
    await vi.waitFor(
      async () =>
        expect(await health(adminUrl, 'ready')).toEqual({
          status: 503,
          body: { status: 'unavailable', reason: 'The server is shutting down.' },
        }),
      until,
    );
    expect((await health(adminUrl, 'live')).status).toBe(200);
    await holder.query('rollback');
    expect((await sent).MessageId).toBeDefined();
    expect(await ended).toBe(0);
  });

  it('are not ready while the database does not answer', async () => {
    const { adminUrl } = await start({ DATABASE_URL: proxy.url });
    proxy.swallowPresent();
    proxy.forNewConnections = 'swallows';
    const { status } = await health(adminUrl, 'ready');
    proxy.forNewConnections = 'forwards';
    expect(status).toBe(503);
    expect((await health(adminUrl, 'live')).status).toBe(200);
  });
});

it('is not open unless it is set', async () => {
  const server = await startServerProcess(compiled, { DATABASE_URL: database.url });
  expect(server.output()).not.toContain('Metrics');
});

it('names its own setting when its port is taken', async () => {
  const { adminUrl } = await start();
  const { output, exitCode } = await runServerProcess(compiled, {
    DATABASE_URL: database.url,
    TRUNKLINE_ADMIN_PORT: new URL(adminUrl).port,
  });
  expect(output).toContain('set TRUNKLINE_ADMIN_PORT to a free port');
  expect(exitCode).toBe(1);
});
