import { Pool } from 'pg';
import { Consumer, DatabaseSource, Trunkline } from '../src/client/index.ts';
import { createQueue, fillStandard } from './growth/fill.ts';
import type { Benchmark, Run } from './harness/benchmark.ts';
import { Comparison } from './harness/comparison.ts';
import { runLoad } from './harness/load.ts';
import { openClient } from './harness/postgres.ts';
import { removeChecks } from './harness/remove-checks.ts';
import type { Table } from './harness/table.ts';
import { startTrunkline } from './harness/trunkline-server.ts';

const rate = 500;
const consumers = 20;

/** How much of its rate a saturated queue delivers, and what limits cost while they are not reached or not set. */
export const limits: Benchmark = {
  seconds: 10,
  quickSeconds: 1,
  cells: ['saturated', 'unreached', 'unlimited'],
  async run(run) {
    const isWanted = (cell: string) => run.only?.includes(cell) ?? true;
    const saturated = isWanted('saturated') ? [await measureSaturated(run)] : [];
    const comparisons = [
      ...(isWanted('unreached') ? [await measureUnreached(run)] : []),
      ...(isWanted('unlimited') ? [await measureUnlimited(run)] : []),
    ];
    return { tables: [...saturated, ...comparisons.map((each) => each.table())], comparisons };
  },
};

async function openQueue(run: Run, purpose: string) {
  const databaseUrl = await run.postgres.createDatabase(purpose);
  await startTrunkline(databaseUrl, run.closeAtEnd);
  const client = await openClient(databaseUrl, run.closeAtEnd);
  const queueName = await createQueue(client);
  const setLimits = (inFlight: number | null, perSecond: number | null, perGroup?: number) =>
    client.query('select trunkline.set_queue_limits($1, $2, $3, $4)', [
      queueName,
      inFlight,
      perSecond,
      perGroup,
    ]);
  const connections = await Promise.all(
    Array.from({ length: 4 }, () => openClient(databaseUrl, run.closeAtEnd)),
  );
  /** Receives and deletes in SQL. */
  const drain = (batchSize: number, seconds: number, maxMessages: number) =>
    runLoad({
      connections,
      seconds,
      maxMessages,
      async step(connection) {
        const { rows } = await connection.query<{ receipt_handle: string }>({
          name: 'receive',
          text: 'select * from trunkline.receive_message($1, $2, 30)',
          values: [queueName, batchSize],
        });
        await connection.query({
          name: 'delete',
          text: 'select trunkline.delete_message_batch($1, $2)',
          values: [queueName, rows.map((row) => row.receipt_handle)],
        });
        return rows.length;
      },
    });
  return { databaseUrl, client, queueName, setLimits, drain };
}

async function measureSaturated(run: Run): Promise<Table> {
  const { databaseUrl, client, queueName, setLimits, drain } = await openQueue(run, 'saturated');
  const history = run.isQuick ? 1_000 : 100_000;
  // Whole seconds of the rate, because tokens return in bursts.
  const warmUp = run.isQuick ? 0 : rate;
  const measured = rate * Math.ceil(run.seconds);
  await fillStandard(client, history + 2 * (measured + 4 * rate));

  async function deliver(situation: string) {
    run.progress(`Delivering ${situation}`);
    await setLimits(10 * consumers, rate);
    const pools = Array.from(
      { length: consumers },
      () => new Pool({ connectionString: databaseUrl, max: 1 }),
    );
    const timesMs: number[] = [];
    const running: Consumer[] = [];
    try {
      await new Promise<void>((resolve, reject) => {
        for (const pool of pools) {
          const consumer = new Consumer({
            source: new DatabaseSource(new Trunkline(pool), queueName),
            async handler() {
              if (timesMs.push(performance.now()) > warmUp + measured) {
                resolve();
              }
            },
          });
          running.push(consumer.on('error', reject));
          consumer.start();
        }
      });
    } finally {
      await Promise.all(running.map((consumer) => consumer.stop()));
      await Promise.all(pools.map((pool) => pool.end()));
    }
    const perSecond =
      (1000 * measured) / ((timesMs[warmUp + measured] ?? 0) - (timesMs[warmUp] ?? 0));
    return [situation, perSecond, (100 * perSecond) / rate];
  }

  const fresh = await deliver('at first');
  const report = await openClient(databaseUrl, run.closeAtEnd);
  await report.query('begin isolation level repeatable read');
  await report.query('select from trunkline.queues');
  run.progress(`Receiving ${history} messages under an old snapshot`);
  await setLimits(10 * consumers, 1_000_000);
  await drain(10, 600, history);
  const later = await deliver(`after ${history} messages under an old snapshot`);
  await report.query('rollback');
  return {
    caption: `A backlog, ${consumers} Consumers and a limit of ${rate} messages per second`,
    columns: ['', 'messages per second', '% of the limit'],
    rows: [fresh, later],
  };
}

async function measureUnreached(run: Run): Promise<Comparison> {
  const { client, setLimits, drain } = await openQueue(run, 'unreached');
  const comparison = new Comparison(
    'Messages received and deleted per second by four SQL connections, with limits that are not reached',
    'limited',
    ['no limit'],
  );
  const cases = [
    ['max_in_flight 1,000', 1_000, null],
    ['max_per_second', null, 1_000_000],
    ['no limit', null, null],
    ['max_in_flight_per_group 10', null, null, 10],
    ['max_in_flight 100', 100, null],
    ['both', 1_000, 1_000_000],
  ] as const;
  for (let round = 1; round <= (run.isQuick ? 1 : run.rounds); round += 1) {
    for (const batchSize of run.isQuick ? [10] : [10, 1]) {
      run.progress(`Round ${round}: batches of ${batchSize}`);
      const count = run.isQuick ? 300 : batchSize === 1 ? 2_000 : 10_000;
      const rates = new Map<string, number>();
      for (const [name, inFlight, perSecond, perGroup] of round % 2 ? cases : cases.toReversed()) {
        await setLimits(inFlight, perSecond, perGroup);
        await fillStandard(client, count, { groups: 1_000 });
        rates.set(name, (await drain(batchSize, run.seconds, count)).messagesPerSecond);
      }
      for (const [name, limited] of rates) {
        if (name !== 'no limit') {
          const task = `${name}, batches of ${batchSize}`;
          comparison.record(task, 'limited', limited);
          comparison.record(task, 'no limit', rates.get('no limit') ?? Number.NaN);
        }
      }
    }
  }
  return comparison;
}

/** The two databases take many short turns, because the difference is smaller than the noise. */
async function measureUnlimited(run: Run): Promise<Comparison> {
  const queues = {
    'no limit': await openQueue(run, 'unlimited'),
    'no code for limits': await openQueue(run, 'without_limits'),
  };
  await removeChecks(
    queues['no code for limits'].client,
    'receive',
    'max_in_flight|max_per_second',
  );
  const comparison = new Comparison(
    'Messages received and deleted per second by four SQL connections, without limits',
    'no limit',
    ['no code for limits'],
  );
  for (const batchSize of run.isQuick ? [10] : [10, 1]) {
    run.progress(`Without limits: batches of ${batchSize}`);
    const deadlineMs = performance.now() + (run.isQuick ? 0 : 2_000 * run.seconds);
    do {
      for (const [name, { client, drain }] of Object.entries(queues)) {
        await fillStandard(client, 100 * batchSize);
        const { messagesPerSecond } = await drain(batchSize, run.seconds, 100 * batchSize);
        comparison.record(`batches of ${batchSize}`, name, messagesPerSecond);
      }
    } while (performance.now() < deadlineMs);
  }
  return comparison;
}
