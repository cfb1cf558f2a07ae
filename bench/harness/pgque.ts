import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import type { Run } from './benchmark.ts';

export function describePgque({ pgque }: Run): string {
  return pgque === undefined
    ? 'To compare with PgQue, give the path of its SQL file: --pgque FILE.'
    : 'PgQue acknowledges whole batches, and not single messages.';
}

/** PgQue acknowledges the whole batch of a tick, so a receive must return all of it. */
export const pgqueStatements = {
  send: `select pgque.send_batch('bench', $1::text[])`,
  receive: `select batch_id as handle, payload as body from pgque.receive('bench', 'bench', 2147483647)`,
  delete: 'select pgque.ack(($1::bigint[])[1])',
};

/** The jobs that `pgque.start()` would give to pg_cron, with their intervals in milliseconds. */
const jobs = {
  ticker: 100,
  maint_rotate_tables_step2: 10_000,
  maint_retry_events: 30_000,
  maint: 30_000,
};

/** Creates the queue in an installed PgQue, and runs its jobs until the process ends. A failure ends the process. */
export async function startPgque(connectionString: string): Promise<void> {
  const pool = new Pool({ connectionString, max: 1, idleTimeoutMillis: 0 });
  // By default, a tick waits for 500 messages or for three seconds.
  await pool.query(`
    select pgque.create_queue('bench');
    select pgque.subscribe('bench', 'bench');
    select pgque.set_queue_config('bench', 'ticker_max_count', '1')`);
  for (const [name, intervalMs] of Object.entries(jobs)) {
    void repeat(() => pool.query(`select pgque.${name}()`), intervalMs);
  }
}

async function repeat(job: () => Promise<unknown>, intervalMs: number): Promise<never> {
  for (;;) {
    await Promise.all([job(), sleep(intervalMs)]);
  }
}
