import type { Client } from 'pg';
import type { Benchmark, Run } from './harness/benchmark.ts';
import { runLoad } from './harness/load.ts';
import { messageBody, nextAttributes } from './harness/messages.ts';
import { openClient } from './harness/postgres.ts';
import { removeChecks } from './harness/remove-checks.ts';
import { median } from './harness/statistics.ts';
import { truncateMessages } from './harness/truncate-messages.ts';
import { startTrunkline } from './harness/trunkline-server.ts';

const variants = ['no archive code', 'archive off', 'archive on'] as const;
const cases: [queueName: string, batchSize: number][] = [
  ['standard', 1],
  ['standard', 10],
  ['standard', 100],
  ['ordered.fifo', 1],
  ['ordered.fifo', 10],
];
const messagesPerTurn = 200;

/** What the archive costs consumers. The variants take short turns, so that noise affects them alike. */
export const archive: Benchmark = {
  seconds: 10,
  quickSeconds: 0.05,
  async run(run) {
    const clients: Client[] = [];
    for (const variant of variants) {
      clients.push(await open(run, variant));
    }
    const rows: (string | number)[][] = [];
    for (const [queueName, batchSize] of cases) {
      const task = `${queueName === 'standard' ? 'Standard' : 'FIFO'}, batch of ${batchSize}`;
      run.progress(task);
      const rates = clients.map((): number[] => []);
      const deadlineMs = performance.now() + run.seconds * 1_000;
      while (performance.now() < deadlineMs) {
        for (const [index, client] of clients.entries()) {
          rates[index]?.push(await drainRate(client, queueName, batchSize));
        }
      }
      const [without = 0, off = 0, on = 0] = rates.map(median);
      rows.push([task, without, off, off / without, on, on / without]);
      await Promise.all(clients.map(truncateMessages));
    }
    const [without, off, on] = variants;
    const columns = ['', without, off, 'ratio', on, 'ratio'];
    return {
      tables: [{ caption: 'Receive + delete by SQL, messages/s', columns, rows }],
      notes: ['The targets are a ratio of at least 0.97 with the archive off, and 0.7 with it on.'],
    };
  },
};

async function open(run: Run, variant: (typeof variants)[number]): Promise<Client> {
  const url = await run.postgres.createDatabase(variant.replaceAll(' ', '_'));
  await startTrunkline(url, run.closeAtEnd);
  const client = await openClient(url, run.closeAtEnd);
  await client.query(
    `select trunkline.create_queue('standard'), trunkline.create_queue('ordered.fifo', '{"FifoQueue": "true"}')`,
  );
  if (variant === 'archive on') {
    await client.query(
      'select trunkline.set_archive_retention(name, 3600) from trunkline.list_queues() as name',
    );
  } else if (variant === 'no archive code') {
    await removeChecks(client, 'delete', 'archive_id');
  }
  return client;
}

async function drainRate(client: Client, queueName: string, batchSize: number): Promise<number> {
  await client.query(
    `select trunkline.send_message_batch(
      $1, array_agg($2::text), null, array_agg(attributes),
      array_agg((n % 20)::text) filter (where $1 like '%.fifo'),
      array_agg(gen_random_uuid()::text) filter (where $1 like '%.fifo')
    )
    from unnest($3::jsonb[]) with ordinality as given (attributes, n)`,
    [queueName, messageBody, Array.from({ length: messagesPerTurn }, nextAttributes)],
  );
  const { messagesPerSecond } = await runLoad({
    connections: [client],
    seconds: 60,
    maxMessages: messagesPerTurn,
    async step(): Promise<number> {
      const { rows } = await client.query<{ receipt_handle: string }>({
        name: 'receive',
        text: 'select receipt_handle, body, message_attributes from trunkline.receive_message($1, $2, 600)',
        values: [queueName, batchSize],
      });
      await client.query({
        name: 'delete',
        text: 'select trunkline.delete_message_batch($1, $2)',
        values: [queueName, rows.map((row) => row.receipt_handle)],
      });
      return rows.length;
    },
  });
  return messagesPerSecond;
}
