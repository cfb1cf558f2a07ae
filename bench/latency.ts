import { EventEmitter, once } from 'node:events';
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type { Client } from 'pg';
import type { Benchmark, Run } from './harness/benchmark.ts';
import { Comparison } from './harness/comparison.ts';
import { runLoad } from './harness/load.ts';
import { messageBody, nextAttributes, nextValues } from './harness/messages.ts';
import { peersDirectory } from './harness/paths.ts';
import { openClient } from './harness/postgres.ts';
import { median, percentile } from './harness/statistics.ts';
import type { Table } from './harness/table.ts';
import { startTrunkline } from './harness/trunkline-server.ts';
import { SqsConnection } from './http/sqs-connection.ts';
import { toMessage } from './library/trunkline.ts';
import {
  type ConsumerWaiter,
  consumer,
  longPoll,
  measureIdleCosts,
  nobody,
  type Waiter,
} from './waiting.ts';

const senderCount = 32;
const event: object = JSON.parse(messageBody);

interface Path extends Omit<Waiter, 'pid'> {
  /** Resolves when the message is committed. */
  send(): Promise<unknown>;
}

/** The time from a commit to a waiting receiver, and what waiting costs. */
export const latency: Benchmark = {
  seconds: 5,
  quickSeconds: 0.1,
  async run(run) {
    const url = await run.postgres.createDatabase('latency');
    const server = await startTrunkline(url, run.closeAtEnd);
    const client = await openClient(url, run.closeAtEnd);
    await client.query(
      `select trunkline.create_queue(name, jsonb_build_object('VisibilityTimeout', '3600'))
      from unnest('{notified,polled,local,pg,kysely,busy}'::text[]) as name`,
    );
    const [idle, poll] = [nobody(server.pid), longPoll(server, 'polled')];
    const [onPg, onKysely] = [consumer(url, 'pg'), consumer(url, 'kysely', 'Kysely')];
    run.progress('Idle costs');
    // The server takes its first statistics of new queues within ten seconds.
    await sleep(run.isQuick ? 0 : 11_000);
    const costs = await measureIdleCosts(
      'An idle database',
      client,
      [idle, poll, onPg, onKysely],
      run.seconds,
    );

    const http = new SqsConnection(server.url);
    const hasGraphile = existsSync(resolve(peersDirectory, 'node_modules/graphile-worker'));
    const latencies = await measureLatencies(run, [
      notifyAndReceive(client, await openClient(url, run.closeAtEnd)),
      { ...poll, send: () => send(client, 'polled') },
      { ...onPg, send: () => send(client, 'pg') },
      { ...consumer(url, 'pg', 'Drizzle'), send: () => send(client, 'pg') },
      { ...onKysely, send: () => send(client, 'kysely') },
      { ...consumer(url, 'kysely', 'Kysely with watcherPool'), send: () => send(client, 'kysely') },
      ...ownSends(onPg, 'pg'),
      ...ownSends(onKysely, 'kysely'),
      ...(hasGraphile ? [graphileWorker(client, url)] : []),
      {
        ...longPoll(server, 'local'),
        name: 'long poll, sent through the same server',
        send: () => http.sendMessage(`${server.url}/000000000000/local`),
      },
    ]).finally(() => http.close());
    const comparison = await compareSenders(run, url, poll, idle);
    return {
      tables: [latencies, comparison.table(), costs],
      comparisons: [comparison],
      notes: hasGraphile ? [] : ['Graphile Worker is not installed and is left out.'],
    };
  },
};

function send(client: Client, queueName: string, alsoSelect = ''): Promise<unknown> {
  return client.query({
    name: `send ${queueName}`,
    text: `select trunkline.send_message($1, $2, message_attributes => $3)${alsoSelect}`,
    values: [queueName, messageBody, nextAttributes()],
  });
}

/** Sends through the Consumer's own library, alone and in a transaction. */
function ownSends(waiter: ConsumerWaiter, queueName: string): Path[] {
  const { name, library } = waiter;
  const request = () => ({ queueName, ...toMessage({ event, headers: nextValues() }) });
  return [
    { ...waiter, name: `${name}, own send`, send: () => library().sendMessage(request()) },
    {
      ...waiter,
      name: `${name}, own transaction`,
      send: () =>
        library().transaction((_, executor) => library().sendMessage(request(), executor)),
    },
  ];
}

function notifyAndReceive(sender: Client, listener: Client): Path {
  return {
    name: 'NOTIFY and a receive',
    send: () => send(sender, 'notified', `, pg_notify('bench', '')`),
    async start(onMessage) {
      listener.removeAllListeners('notification').on('notification', async () => {
        await listener.query({
          name: 'receive',
          text: `select * from trunkline.receive_message('notified')`,
        });
        onMessage();
      });
      await listener.query('listen bench');
      return async () => void (await listener.query('unlisten bench'));
    },
  };
}

function graphileWorker(sender: Client, url: string): Path {
  return {
    name: 'Graphile Worker',
    send: () =>
      sender.query(`select from graphile_worker.add_job('bench', $1)`, [
        { body: messageBody, ...nextValues() },
      ]),
    async start(onMessage) {
      const peer = await import(
        pathToFileURL(resolve(peersDirectory, 'graphile-worker-latency.mjs')).href
      );
      const runner = await peer.start(url, onMessage);
      return () => runner.stop();
    },
  };
}

/** Paths take turns, so that no two waiters compete and all see the same drift. The first is the baseline. */
async function measureLatencies(run: Run, paths: readonly Path[]): Promise<Table> {
  const [warmUps, samples] = run.isQuick ? [1, 2] : [10, 50];
  const results = paths.map((path) => ({ path, latenciesMs: [] as number[] }));
  for (let round = 1; round <= run.rounds; round += 1) {
    for (const { path, latenciesMs } of results) {
      run.progress(`Round ${round} of ${run.rounds}: ${path.name}`);
      latenciesMs.push(...(await sampleLatencies(path, warmUps + samples)).slice(warmUps));
    }
  }
  const baselineMs = median(results[0]?.latenciesMs ?? []);
  return {
    caption: `Milliseconds from a commit to a waiting receiver, ${samples * run.rounds} samples`,
    columns: ['', 'p50', 'p95', 'p50 ratio to NOTIFY'],
    rows: results.map(({ path, latenciesMs }) => [
      path.name,
      median(latenciesMs),
      percentile(latenciesMs, 0.95),
      median(latenciesMs) / baselineMs,
    ]),
  };
}

async function sampleLatencies(path: Path, count: number): Promise<number[]> {
  const arrivals = new EventEmitter();
  const stop = await path.start(() => void arrivals.emit('message', performance.now()));
  const latenciesMs: number[] = [];
  while (latenciesMs.length < count) {
    // Sends at a random phase of the waiter's checks.
    await sleep(25 + Math.random() * 60);
    const [[arrivedAtMs], committedAtMs] = await Promise.all([
      once(arrivals, 'message', { signal: AbortSignal.timeout(30_000) }),
      path.send().then(() => performance.now()),
    ]);
    // The message can overtake the response to its send.
    latenciesMs.push(Math.max(arrivedAtMs - committedAtMs, 0));
  }
  await stop();
  return latenciesMs;
}

/** The waiter polls another queue, so that the cost of watching is not mixed with that of consuming. */
async function compareSenders(
  run: Run,
  url: string,
  waiter: Waiter,
  idle: Waiter,
): Promise<Comparison> {
  const comparison = new Comparison('Messages/s, by who waits', waiter.name, [idle.name]);
  const connections = await Promise.all(
    Array.from({ length: senderCount }, () => openClient(url, run.closeAtEnd)),
  );
  // The expected difference is smaller than the noise of a few rounds.
  const rounds = run.isQuick ? 1 : run.rounds * 4;
  for (let round = 0; round <= rounds; round += 1) {
    run.progress(`Round ${round} of ${rounds}: senders`);
    for (const { name, start } of round % 2 === 0 ? [waiter, idle] : [idle, waiter]) {
      const stop = await start(() => {});
      const { messagesPerSecond } = await runLoad({
        connections,
        seconds: run.seconds * 0.2,
        step: (connection) => send(connection, 'busy').then(() => 1),
      });
      await stop();
      // The watcher's last call outlasts the poll.
      await sleep(run.isQuick ? 0 : 200);
      if (round > 0) {
        comparison.record(`${senderCount} SQL senders`, name, messagesPerSecond);
      }
    }
  }
  return comparison;
}
