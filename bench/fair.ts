import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from 'pg';
import { createQueue, fillStandard } from './growth/fill.ts';
import type { Benchmark, Run } from './harness/benchmark.ts';
import { openClient } from './harness/postgres.ts';
import { percentile } from './harness/statistics.ts';
import { startTrunkline } from './harness/trunkline-server.ts';

const consumers = 4;
/** How long a consumer works on what it has received, and waits when it has received nothing. */
const handlingMs = 10;
const batchSize = 10;

interface Situation {
  name: string;
  backlog: number;
  /** The message group of the backlog. Without one no group is noisy. */
  groupId?: string;
}

interface Figures {
  /** Of each message of the quiet tenant. One that was not received has the time until the end of the run. */
  dwellMs: number[];
  unreceived: number;
  consumedPerSecond: number;
}

/** How long the messages of a tenant wait beside the backlog of another. */
export const fair: Benchmark = {
  seconds: 15,
  quickSeconds: 1,
  async run(run) {
    const backlog = run.isQuick ? 20_000 : 500_000;
    const situations: Situation[] = [
      { name: 'alone', backlog: 0 },
      { name: 'beside the backlog of another tenant', backlog, groupId: 'noisy' },
      { name: 'the same backlog, without group ids', backlog },
    ];
    const rows = [];
    let aloneMs: number | undefined;
    for (const [index, situation] of situations.entries()) {
      const { dwellMs, unreceived, consumedPerSecond } = await measure(
        run,
        situation,
        `fair_${index}`,
      );
      const p50 = percentile(dwellMs, 0.5);
      aloneMs ??= p50;
      rows.push([
        situation.name,
        p50,
        Math.max(...dwellMs),
        p50 / aloneMs,
        unreceived,
        consumedPerSecond,
      ]);
    }
    return {
      tables: [
        {
          caption: `A tenant that sends one message after the other, beside ${backlog} messages of another, in milliseconds`,
          columns: [
            'Its messages',
            'dwell time p50',
            'longest',
            'p50 / alone',
            'not received',
            'consumed per second',
          ],
          rows,
        },
      ],
      notes: ['A message that was not received counts with the time until the end of the run.'],
    };
  },
};

async function measure(run: Run, situation: Situation, purpose: string): Promise<Figures> {
  const databaseUrl = await run.postgres.createDatabase(purpose);
  await startTrunkline(databaseUrl, run.closeAtEnd);
  const sender = await openClient(databaseUrl, run.closeAtEnd);
  const queueName = await createQueue(sender);
  run.progress(`Filling a queue: ${situation.name}`);
  await fillStandard(sender, situation.backlog, { groupId: situation.groupId });
  run.progress(`Measuring: ${situation.name}`);

  // Until the server has found the noisy tenant. Messages that are sent before are not measured.
  const settlingSeconds = run.isQuick ? 1 : 5;
  const endsAtMs = performance.now() + (settlingSeconds + run.seconds) * 1_000;
  const sentAtMs = new Map<string, number>();
  const receivedAtMs = new Map<string, number>();
  const consuming = Array.from({ length: consumers }, async () => {
    const client = await openClient(databaseUrl, run.closeAtEnd);
    return await consume(client, queueName, endsAtMs, receivedAtMs);
  });
  await sendUntil(endsAtMs, run.isQuick ? 200 : 1_000, async (body) => {
    sentAtMs.set(body, performance.now());
    await sender.query('select trunkline.send_message($1, $2, message_group_id => $3)', [
      queueName,
      body,
      'quiet',
    ]);
  });
  const consumed = (await Promise.all(consuming)).reduce((sum, count) => sum + count, 0);
  const measured = [...sentAtMs].filter(([, atMs]) => atMs > endsAtMs - run.seconds * 1_000);
  return {
    dwellMs: measured.map(([body, atMs]) => (receivedAtMs.get(body) ?? endsAtMs) - atMs),
    unreceived: measured.filter(([body]) => !receivedAtMs.has(body)).length,
    consumedPerSecond: consumed / (settlingSeconds + run.seconds),
  };
}

async function sendUntil(
  endsAtMs: number,
  intervalMs: number,
  send: (body: string) => Promise<void>,
): Promise<void> {
  // The last one has time to be received.
  while (performance.now() < endsAtMs - intervalMs) {
    await send(`quiet ${performance.now()}`);
    await sleep(intervalMs);
  }
}

/** Receives and deletes until the end of the run. Returns how many messages. */
async function consume(
  client: Client,
  queueName: string,
  endsAtMs: number,
  receivedAtMs: Map<string, number>,
): Promise<number> {
  let consumed = 0;
  while (performance.now() < endsAtMs) {
    const { rows } = await client.query<{ body: string; receipt_handle: string }>({
      name: 'receive',
      text: 'select body, receipt_handle from trunkline.receive_message($1, $2)',
      values: [queueName, batchSize],
    });
    const nowMs = performance.now();
    for (const { body } of rows) {
      receivedAtMs.set(body, nowMs);
    }
    await sleep(handlingMs);
    if (rows.length > 0) {
      await client.query({
        name: 'delete',
        text: 'select trunkline.delete_message_batch($1, $2)',
        values: [queueName, rows.map((row) => row.receipt_handle)],
      });
    }
    consumed += rows.length;
  }
  return consumed;
}
