import { setTimeout as sleep } from 'node:timers/promises';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Kysely, PostgresDialect } from 'kysely';
import { type Client, Pool } from 'pg';
import { Consumer, DatabaseSource, fromDrizzle, Trunkline } from '../src/client/index.ts';
import { postgresProcessorSeconds, processorSeconds } from './harness/processor-time.ts';
import type { Table } from './harness/table.ts';
import { SqsConnection } from './http/sqs-connection.ts';

/** A way to wait for the messages of a queue, and to delete them. */
export interface Waiter {
  name: string;
  /** The process that does the waiting. */
  pid: number;
  /** Returns a function that stops it. */
  start(onMessage: () => void): Promise<() => Promise<void>>;
}

export function longPoll({ url, pid }: { url: string; pid: number }, queueName: string): Waiter {
  const queueUrl = `${url}/000000000000/${queueName}`;
  return {
    name: 'long poll',
    pid,
    async start(onMessage) {
      const connection = new SqsConnection(url);
      let isStopped = false;
      const poll = async (): Promise<void> => {
        while (!isStopped) {
          for (const handle of await connection.receive(queueUrl, 1, 20)) {
            onMessage();
            await connection.deleteMessage(queueUrl, handle);
          }
        }
      };
      const polling = poll().catch((error: unknown) => isStopped || Promise.reject(error));
      return async () => {
        isStopped = true;
        connection.close();
        await polling;
      };
    },
  };
}

const kyselyOn = (pool: Pool) => new Kysely({ dialect: new PostgresDialect({ pool }) });

const drivers = {
  pg: (pool) => new Trunkline(pool),
  Drizzle: (pool) => new Trunkline(fromDrizzle(drizzle(pool), sql)),
  Kysely: (pool) => new Trunkline(kyselyOn(pool)),
  'Kysely with watcherPool': (pool) => new Trunkline(kyselyOn(pool), { watcherPool: pool }),
} satisfies Record<string, (pool: Pool) => unknown>;

export interface ConsumerWaiter extends Waiter {
  /** The library on which the running Consumer works. */
  library(): Trunkline;
}

export function consumer(
  connectionString: string,
  queueName: string,
  driver: keyof typeof drivers = 'pg',
): ConsumerWaiter {
  let library: Trunkline;
  return {
    name: `Consumer on ${driver}`,
    pid: process.pid,
    library: () => library,
    async start(onMessage) {
      const pool = new Pool({ connectionString });
      library = drivers[driver](pool);
      const source = new DatabaseSource(library, queueName);
      const started = new Consumer({ source, handler: async () => onMessage() });
      started.start();
      return async () => {
        await started.stop();
        await pool.end();
      };
    },
  };
}

export function nobody(pid: number): Waiter {
  return { name: 'nobody', pid, start: async () => async () => {} };
}

/** What each waiter costs while nothing is sent. PostgreSQL's figures include the server's maintenance. */
export async function measureIdleCosts(
  caption: string,
  client: Client,
  waiters: readonly Waiter[],
  seconds: number,
): Promise<Table> {
  const rows = [];
  for (const { name, pid, start } of waiters) {
    const stop = await start(() => {});
    // By default, this outlasts the five seconds for which a new watcher blocks.
    await sleep(seconds * 1_400);
    const before = { ...(await databaseCounters(client)), node: processorSeconds(pid) };
    await sleep(seconds * 1_000);
    const after = { node: processorSeconds(pid), ...(await databaseCounters(client)) };
    await stop();
    const percent = (key: 'node' | 'postgres'): number | undefined =>
      after[key] && (100 * (after[key] - (before[key] ?? 0))) / seconds;
    rows.push([name, percent('node'), percent('postgres'), after.writes - before.writes]);
  }
  return {
    caption,
    columns: ['Waiting', 'Node.js, % of a core', 'PostgreSQL, % of a core', 'write transactions'],
    rows,
  };
}

async function databaseCounters(
  client: Client,
): Promise<{ writes: number; postgres: number | undefined }> {
  const { rows } = await client.query('select pg_snapshot_xmax(pg_current_snapshot()) as xid');
  return { writes: Number(rows[0].xid), postgres: await postgresProcessorSeconds(client) };
}
