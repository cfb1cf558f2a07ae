import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from 'pg';

const pauseMs = 200;

/**
 * Keeps inserting single rows into a plain table. If one of them stalls, the disk or the machine is to blame and not
 * the queue. Returns a function that reports the slowest insert since its previous call, including an unfinished one.
 */
export async function startBareInserts(connectionString: string): Promise<() => number> {
  const client = new Client({ connectionString });
  await client.connect();
  await client.query('create table bare_inserts (inserted_at timestamptz)');
  let slowestMs = 0;
  let startedAtMs: number | undefined;
  const elapsedMs = (): number => (startedAtMs === undefined ? 0 : performance.now() - startedAtMs);

  async function insertForever(): Promise<never> {
    for (;;) {
      startedAtMs = performance.now();
      await client.query('insert into bare_inserts values (now())');
      slowestMs = Math.max(slowestMs, elapsedMs());
      startedAtMs = undefined;
      await sleep(pauseMs);
    }
  }
  void insertForever();

  return () => {
    const milliseconds = Math.max(slowestMs, elapsedMs());
    slowestMs = 0;
    return milliseconds;
  };
}
