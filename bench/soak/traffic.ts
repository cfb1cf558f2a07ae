import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { percentile } from '../harness/statistics.ts';
import { startBareInserts } from './bare-insert.ts';
import { batchSize, openQueue } from './queues.ts';
import { type Kind, messagesPerSecond } from './samples.ts';

/** A process with one contender's producer and consumers. It responds to each message with a report. */

/** What happened since the previous report. NaN arrives as null. */
export interface TrafficReport {
  sent: number;
  handled: number;
  receives: number;
  backlog: number;
  latencyP50Ms: number | null;
  latencyP99Ms: number | null;
  receiveP50Ms: number | null;
  receiveP99Ms: number | null;
  bareInsertMaxMs: number;
}

const [kind, connectionString = ''] = process.argv.slice(2);
let sent = 0;
let handledInTotal = 0;
let latenciesMs: number[] = [];
let receivesMs: number[] = [];

const send = await openQueue(kind as Kind, connectionString, {
  received: (milliseconds) => receivesMs.push(milliseconds),
  handled(dueAtMs) {
    handledInTotal += 1;
    latenciesMs.push(performance.now() - dueAtMs);
  },
});
const slowestBareInsertMs = await startBareInserts(connectionString);
process.on('disconnect', () => process.exit());
process.send?.('ready');
// Traffic starts with the first request, so that the startup of other contenders leaves no backlog.
await once(process, 'message');
const startedAtMs = performance.now();
const batchIntervalMs = (1000 * batchSize) / messagesPerSecond;

function report(): void {
  const due = Math.floor((performance.now() - startedAtMs) / batchIntervalMs) * batchSize;
  process.send?.({
    sent,
    handled: latenciesMs.length,
    receives: receivesMs.length,
    backlog: Math.max(due - handledInTotal, 0),
    latencyP50Ms: percentile(latenciesMs, 0.5),
    latencyP99Ms: percentile(latenciesMs, 0.99),
    receiveP50Ms: percentile(receivesMs, 0.5),
    receiveP99Ms: percentile(receivesMs, 0.99),
    bareInsertMaxMs: slowestBareInsertMs(),
  } satisfies TrafficReport);
  sent = 0;
  latenciesMs = [];
  receivesMs = [];
}

process.on('message', report);
report();

// The schedule is fixed, so a slow send counts toward the latency of the messages that it delays.
for (let dueAtMs = startedAtMs; ; dueAtMs += batchIntervalMs) {
  if (dueAtMs > performance.now()) {
    await sleep(Math.ceil(dueAtMs - performance.now()));
  }
  await send(dueAtMs);
  sent += batchSize;
}
