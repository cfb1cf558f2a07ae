import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import { pgqueStatements, startPgque } from '../harness/pgque.ts';
import { type Adapter, enqueueBatch, type NextJob } from './adapter.ts';

/** A loop over PgQue's SQL functions. A subscription has one batch at a time, so one connection consumes. */
export async function open(connectionString: string, nextJob: NextJob): Promise<Adapter> {
  await startPgque(connectionString);
  const pool = new Pool({ connectionString });
  const run = (name: keyof typeof pgqueStatements, values: unknown[] = []) =>
    pool.query<{ handle: string; body: string }>({ name, text: pgqueStatements[name], values });
  const nextBody = (): string => JSON.stringify(nextJob());
  return {
    async send() {
      const text = `select pgque.send('bench', $1::text)`;
      await pool.query({ name: 'send one', text, values: [nextBody()] });
    },
    async enqueue(count) {
      for (let sent = 0; sent < count; sent += enqueueBatch) {
        await run('send', [Array.from({ length: Math.min(enqueueBatch, count - sent) }, nextBody)]);
      }
    },
    async consume(count) {
      for (let handled = 0; handled < count;) {
        const { rows } = await run('receive');
        for (const { body } of rows) {
          JSON.parse(body);
        }
        handled += rows.length;
        await (rows[0] === undefined ? sleep(2) : run('delete', [[rows[0].handle]]));
      }
    },
    async stopConsuming() {},
  };
}
