import type { Client } from 'pg';
import type { Benchmark } from './harness/benchmark.ts';
import { messageBody, nextAttributes } from './harness/messages.ts';
import { openClient } from './harness/postgres.ts';
import { median } from './harness/statistics.ts';
import type { Table } from './harness/table.ts';

/** Every view of a new installation, which has no planner statistics, with JIT compilation on and off. */
export const views: Benchmark = {
  seconds: 1,
  quickSeconds: 0.05,
  async run(run) {
    const client = await openClient(await run.postgres.createDatabase('views'), run.closeAtEnd);
    await client.query('set jit = on');
    if ((await client.query('select where pg_jit_available()')).rowCount === 0) {
      return {
        tables: [],
        notes: ['The views benchmark needs a PostgreSQL with JIT support. Set BENCH_DATABASE_URL.'],
      };
    }
    await fill(client, 'bench', {});
    await fill(client, 'bench.fifo', { FifoQueue: 'true', ContentBasedDeduplication: 'true' });

    const found = await client.query<{ viewname: string }>(
      `select viewname from pg_views where schemaname = 'trunkline' order by viewname`,
    );
    const rows: Table['rows'] = [];
    for (const { viewname } of found.rows) {
      run.progress(viewname);
      const offMs: number[] = [];
      const onMs: number[] = [];
      const deadlineMs = performance.now() + run.seconds * 1000;
      do {
        offMs.push(await readMs(client, viewname, 'off'));
        onMs.push(await readMs(client, viewname, 'on'));
      } while (performance.now() < deadlineMs);
      rows.push([viewname, median(offMs), median(onMs), median(onMs) / median(offMs)]);
    }
    const caption = 'Median time to read a view, in milliseconds (target: ratio ≤ 1.5)';
    return { tables: [{ caption, columns: ['View', 'JIT off', 'JIT on', 'ratio'], rows }] };
  },
};

async function fill(client: Client, queue: string, attributes: object): Promise<void> {
  await client.query('select trunkline.create_queue($1, $2)', [queue, attributes]);
  await client.query(
    `select trunkline.send_message($1, $2::text || number, null, $3::jsonb, number::text)
    from generate_series(1, 20) as number`,
    [queue, messageBody, nextAttributes()],
  );
  await client.query('select trunkline.receive_message($1, 10, 600)', [queue]);
}

async function readMs(client: Client, view: string, jit: 'on' | 'off'): Promise<number> {
  await client.query(`set jit = ${jit}`);
  const startedAtMs = performance.now();
  await client.query(`select * from trunkline.${view}`);
  return performance.now() - startedAtMs;
}
