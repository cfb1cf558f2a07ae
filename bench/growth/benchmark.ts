import type { Client } from 'pg';
import type { Benchmark, Run } from '../harness/benchmark.ts';
import { messageBody, nextAttributes } from '../harness/messages.ts';
import { openClient } from '../harness/postgres.ts';
import { percentile } from '../harness/statistics.ts';
import { foldAll } from './fill.ts';
import { type Situation, situations } from './situations.ts';

interface Prepared {
  situation: Situation;
  client: Client;
  queueName: string;
  sendMs: number[];
  /** Each time includes the delete. */
  receiveMs: number[];
  attributesMs: number[];
  backlogMs: number[];
}

const backlogRow = 'select * from trunkline.queue_backlog where queue_name = $1';

/** How the costs of a send, a receive and a report grow with the number of messages and queues. */
export const growth: Benchmark = {
  seconds: 0.5,
  quickSeconds: 0.1,
  cells: Object.keys(situations(false)),
  async run(run) {
    const chosen = Object.entries(situations(run.isQuick)).flatMap(([cell, ofCell]) =>
      run.only === undefined || run.only.includes(cell) ? ofCell : [],
    );
    const all: Prepared[] = [];
    for (const [index, situation] of chosen.entries()) {
      run.progress(`Filling a queue: ${situation.name}`);
      all.push(await prepare(run, situation, `growth_${index}`));
    }
    for (let round = 1; round <= run.rounds; round += 1) {
      for (const prepared of all) {
        run.progress(`Round ${round} of ${run.rounds}: ${prepared.situation.name}`);
        await measure(prepared, run.seconds);
      }
    }
    const rows = [];
    for (const prepared of all) {
      const { situation, client, queueName, sendMs, receiveMs, attributesMs, backlogMs } = prepared;
      await wakeUp(prepared);
      rows.push([
        situation.name,
        percentile(sendMs, 0.5),
        percentile(sendMs, 0.99),
        await buffersOf(client, sendOf(queueName), [
          queueName,
          messageBody,
          'explained',
          nextAttributes(),
        ]),
        percentile(receiveMs, 0.5),
        percentile(receiveMs, 0.99),
        await buffersOf(
          client,
          'select trunkline.delete_message($1, receipt_handle) from trunkline.receive_message($1)',
          [queueName],
        ),
        percentile(backlogMs, 0.5),
        await buffersOf(client, backlogRow, [queueName]),
        percentile(attributesMs, 0.5),
      ]);
    }
    return {
      tables: [
        {
          caption: 'One message by SQL, in milliseconds, and pages of 8 KiB touched',
          columns: [
            'Queue',
            'send p50',
            'p99',
            'pages',
            'receive and delete p50',
            'p99',
            'pages',
            'queue_backlog p50',
            'pages',
            'GetQueueAttributes p50',
          ],
          rows,
        },
      ],
      notes: [
        'Commits do not wait for the disk here: its few hundred microseconds would hide what is compared.',
      ],
    };
  },
};

async function prepare(run: Run, situation: Situation, purpose: string): Promise<Prepared> {
  const client = await openClient(await run.postgres.createDatabase(purpose), run.closeAtEnd);
  await client.query('set synchronous_commit = off');
  const queueName = await situation.prepare(client);
  await foldAll(client);
  await client.query('vacuum analyze');
  return {
    situation,
    client,
    queueName,
    sendMs: [],
    receiveMs: [],
    attributesMs: [],
    backlogMs: [],
  };
}

function sendOf(queueName: string): string {
  return queueName.endsWith('.fifo')
    ? `select * from trunkline.send_message($1, $2, message_attributes => $4::jsonb, message_group_id => $3, message_deduplication_id => gen_random_uuid()::text)`
    : `select * from trunkline.send_message($1, $2, message_attributes => $4::jsonb, trace_header => $3)`;
}

/** Sends, receives and deletes one message after the other, so that as many stay as there were. */
async function measure(prepared: Prepared, seconds: number): Promise<void> {
  const { client, queueName, sendMs, receiveMs, attributesMs, backlogMs } = prepared;
  await wakeUp(prepared);
  const deadlineMs = performance.now() + seconds * 1000;
  while (performance.now() < deadlineMs) {
    await cycle(prepared, sendMs, receiveMs);
  }
  for (let time = 0; time < 5; time += 1) {
    await timed(attributesMs, () =>
      client.query('select trunkline.get_queue_attributes($1)', [queueName]),
    );
    await timed(backlogMs, () => client.query(backlogRow, [queueName]));
  }
}

/** Brings the queue into the state of one in use: the server's maintenance passes over idle ones. */
async function wakeUp(prepared: Prepared): Promise<void> {
  await cycle(prepared, [], []);
  await foldAll(prepared.client);
  // A report starts from the samples that maintenance takes.
  await prepared.client.query('call trunkline.run_maintenance()');
}

async function cycle(
  { client, queueName }: Prepared,
  sendMs: number[],
  receiveMs: number[],
): Promise<void> {
  await timed(sendMs, () =>
    client.query({
      name: 'send',
      text: sendOf(queueName),
      values: [queueName, messageBody, String(Math.floor(Math.random() * 100)), nextAttributes()],
    }),
  );
  await timed(receiveMs, () => receiveAndDelete(client, queueName));
}

async function receiveAndDelete(client: Client, queueName: string): Promise<void> {
  const { rows } = await client.query<{ receipt_handle: string }>({
    name: 'receive',
    text: 'select * from trunkline.receive_message($1)',
    values: [queueName],
  });
  for (const row of rows) {
    await client.query({
      name: 'delete',
      text: 'select trunkline.delete_message($1, $2)',
      values: [queueName, row.receipt_handle],
    });
  }
}

async function timed<Result>(milliseconds: number[], work: () => Promise<Result>): Promise<Result> {
  const startedAtMs = performance.now();
  const result = await work();
  milliseconds.push(performance.now() - startedAtMs);
  return result;
}

interface Explained {
  Plan: { 'Shared Hit Blocks': number; 'Shared Read Blocks': number };
}

/** Pages that a statement touches, in memory or not; what it does is undone. */
async function buffersOf(client: Client, text: string, values: string[]): Promise<number> {
  await client.query('begin');
  const { rows } = await client.query<{ 'QUERY PLAN': Explained[] }>(
    `explain (analyze, buffers, format json) ${text}`,
    values,
  );
  await client.query('rollback');
  const plan = rows[0]?.['QUERY PLAN'][0]?.Plan;
  return (plan?.['Shared Hit Blocks'] ?? 0) + (plan?.['Shared Read Blocks'] ?? 0);
}
