import type { Client } from 'pg';
import type { Run } from '../harness/benchmark.ts';
import { messageBody, nextAttributes } from '../harness/messages.ts';
import { openClient } from '../harness/postgres.ts';
import { median } from '../harness/statistics.ts';
import type { Table } from '../harness/table.ts';
import { startTrunkline } from '../harness/trunkline-server.ts';

const slices = 10;

/**
 * Sends, receives and deletes in two databases at once, while a transaction that wrote to its own table stays open in
 * the first. That affects the whole cluster, so the baseline is measured before it begins.
 */
export async function measureUnrelatedWriter(run: Run): Promise<Table> {
  const cyclesPerSlice = run.isQuick ? 10 : 10_000;
  const [same, other] = await Promise.all([openQueue(run, 'same'), openQueue(run, 'other')]);
  const measure = (cycles: number) =>
    Promise.all([medianReceiveMs(same.client, cycles), medianReceiveMs(other.client, cycles)]);

  run.progress('Measuring without an open transaction');
  await measure(cyclesPerSlice / 5);
  const [sameBaseMs, otherBaseMs] = await measure(cyclesPerSlice / 2);
  const rows: Table['rows'] = [['before', sameBaseMs, undefined, otherBaseMs, undefined]];

  const writer = await openClient(same.url, run.closeAtEnd);
  await writer.query('begin; create table public.report as select 1 as line');
  for (let slice = 1; slice <= slices; slice += 1) {
    run.progress(`Slice ${slice} of ${slices}: unrelated writer`);
    const [sameMs, otherMs] = await measure(cyclesPerSlice);
    rows.push([
      slice * cyclesPerSlice,
      sameMs,
      sameMs / sameBaseMs,
      otherMs,
      otherMs / otherBaseMs,
    ]);
  }
  await writer.query('rollback');

  // Otherwise autovacuum would clean up during the next measurement.
  for (const { server, client } of [same, other]) {
    await server.stop();
    await client.query('truncate trunkline.messages, trunkline.count_deltas');
  }
  return {
    caption:
      'Median SQL receive beside an unrelated writing transaction, in milliseconds (target: ratio ≤ 2)',
    columns: ['Cycles', 'in the same database', 'ratio', 'in another database', 'ratio'],
    rows,
  };
}

interface Queue {
  url: string;
  server: { stop(): Promise<unknown> };
  client: Client;
}

async function openQueue(run: Run, name: string): Promise<Queue> {
  const url = await run.postgres.createDatabase(`writer_${name}`);
  const server = await startTrunkline(url, run.closeAtEnd);
  const client = await openClient(url, run.closeAtEnd);
  await client.query(`select trunkline.create_queue('bench')`);
  return { url, server, client };
}

async function medianReceiveMs(client: Client, cycles: number): Promise<number> {
  const milliseconds: number[] = [];
  while (milliseconds.length < cycles) {
    await client.query({
      name: 'send',
      text: `select trunkline.send_message('bench', $1::text, message_attributes => $2::jsonb)`,
      values: [messageBody, nextAttributes()],
    });
    const startedAtMs = performance.now();
    const { rows } = await client.query<{ receipt_handle: string }>({
      name: 'receive',
      text: `select receipt_handle, body, message_attributes from trunkline.receive_message('bench')`,
    });
    milliseconds.push(performance.now() - startedAtMs);
    await client.query({
      name: 'delete',
      text: `select trunkline.delete_message('bench', $1)`,
      values: [rows[0]?.receipt_handle],
    });
  }
  return median(milliseconds);
}
