import { setTimeout as sleep } from 'node:timers/promises';
import type { Run } from '../harness/benchmark.ts';
import { closingAfter } from '../harness/closers.ts';
import { Comparison } from '../harness/comparison.ts';
import { runLoad } from '../harness/load.ts';
import { repository } from '../harness/paths.ts';
import { openClient } from '../harness/postgres.ts';
import { median } from '../harness/statistics.ts';
import type { Table } from '../harness/table.ts';
import { truncateMessages } from '../harness/truncate-messages.ts';
import { startSender, startWorkers } from '../quiet/processes.ts';
import { createQueue, send, sendAndNotify } from './send.ts';

const variants = [
  { name: 'bell off', trigger: 'disable', step: send },
  { name: 'bell', trigger: 'enable', step: send },
  { name: 'unconditional NOTIFY', trigger: 'disable', step: sendAndNotify },
] as const;

const senderCounts = [2, 32];

/** A watcher blocks for five seconds after its start or after traffic, and only then waits for the bell. */
const restMs = 7_000;

/** The rate of durable senders beside workers that wait on other queues. Undefined: commits cannot be slowed down. */
export function measureSlowCommits(run: Run, commitMs: number): Promise<Comparison | undefined> {
  return closingAfter(run.closeAtEnd, async (closeAfter) => {
    const connectionString = await run.postgres.createDatabase(`bell_${commitMs}`);
    const client = await openClient(connectionString, closeAfter);
    const { rows } = await client.query('show is_superuser');
    if (!run.postgres.isDurable || rows[0].is_superuser !== 'on') {
      return undefined;
    }
    const setup = { library: { checkout: repository }, connectionString };
    await closingAfter(closeAfter, (close) => startSender(setup, close));
    // The leader of a group commit sleeps before it flushes, while a notifying transaction holds its lock.
    await client.query(`
      ${createQueue};
      alter database ${client.database} set commit_delay = ${commitMs * 1_000};
      alter database ${client.database} set commit_siblings = 0`);
    const senders = await Promise.all(
      Array.from({ length: Math.max(...senderCounts) }, () =>
        openClient(connectionString, closeAfter),
      ),
    );
    // Each backend compiles the functions.
    await Promise.all(senders.map(send));

    const [{ name: off }, ...others] = variants;
    const comparison = new Comparison(
      '',
      off,
      others.map(({ name }) => name),
    );
    const rounds = run.isQuick ? 1 : 3;
    for (let round = 1; round <= rounds; round += 1) {
      for (const { name, trigger, step } of round % 2 === 1 ? variants : [...variants].reverse()) {
        run.progress(`Commits of ${commitMs} ms, round ${round} of ${rounds}: ${name}`);
        await truncateMessages(client);
        await client.query(`alter table trunkline.count_deltas ${trigger} trigger ring_bell`);
        await closingAfter(closeAfter, async (close) => {
          await startWorkers(setup, run.isQuick ? 1 : 4, close);
          for (const count of senderCounts) {
            await sleep(run.isQuick ? 0 : restMs);
            const load = await runLoad({
              connections: senders.slice(0, count),
              seconds: run.seconds,
              step,
            });
            comparison.record(
              `${count} senders, commits of ${commitMs} ms`,
              name,
              load.messagesPerSecond,
            );
          }
        });
      }
    }
    return comparison;
  });
}

/** A Comparison's own table would divide the other way. */
export function tableOfRates(comparison: Comparison): Table {
  const [off, ...others] = variants;
  return {
    caption: 'Sends per second beside waiting workers, with the ratio to the bell off',
    columns: ['', off.name, ...others.flatMap(({ name }) => [name, 'ratio'])],
    rows: Object.entries(comparison.rounds()).map(([task, rates]) => {
      const rate = ({ name }: { name: string }) => median(rates[name] ?? []);
      return [
        task,
        rate(off),
        ...others.flatMap((other) => [rate(other), rate(other) / rate(off)]),
      ];
    }),
  };
}
