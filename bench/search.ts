import { Pool } from 'pg';
import { Trunkline } from '../src/client/index.ts';
import type { Benchmark } from './harness/benchmark.ts';
import { Comparison } from './harness/comparison.ts';
import { jsonEvent, nextAttributes } from './harness/messages.ts';

const queueName = 'orders';
const text = 'order-100123';
const batchSize = 10_000;

/** A text search of a whole queue, against a sequential scan of the same messages. */
export const search: Benchmark = {
  seconds: 1,
  quickSeconds: 1,
  async run(run) {
    const count = run.isQuick ? batchSize : 1_000_000;
    const comparison = new Comparison(
      `Finding one of ${count} messages by text, in milliseconds`,
      'searchMessages',
      ['scan with strpos', 'scan with like', 'queue_messages'],
    );
    const connectionString = await run.postgres.createDatabase('search');
    const pool = new Pool({
      connectionString,
      max: 1,
      options: '-c max_parallel_workers_per_gather=0',
    });
    run.closeAtEnd(() => pool.end());
    const trunkline = new Trunkline(pool);
    await trunkline.createQueue({ queueName });
    const scan = (from: string) => async () =>
      (await pool.query(`select * from trunkline.${from}`)).rowCount;
    const contenders = {
      async searchMessages() {
        let found = 0;
        for await (const _ of trunkline.searchMessages({ queueName, filter: { text } })) {
          found += 1;
        }
        return found;
      },
      'scan with strpos': scan(`messages where strpos(body, '${text}') > 0`),
      'scan with like': scan(`messages where body like '%${text}%'`),
      queue_messages: scan(
        `queue_messages where queue_name = '${queueName}' and strpos(body, '${text}') > 0`,
      ),
    };

    for (const bytes of [250, 1_400]) {
      run.progress(`Filling a queue with messages of ${bytes} bytes`);
      await fill(pool, count, bytes);
      await trunkline.sendMessage({ queueName, messageBody: text });
      for (let round = 0; round < Math.min(run.rounds, 3); round += 1) {
        for (const [name, find] of Object.entries(contenders)) {
          run.progress(`Measuring: ${name}`);
          const startedAtMs = performance.now();
          if ((await find()) !== 1) {
            throw new Error(`${name} did not find exactly one message.`);
          }
          comparison.record(`${bytes} bytes`, name, performance.now() - startedAtMs);
        }
      }
    }
    return {
      tables: [comparison.table()],
      comparisons: [comparison],
      notes: ['Each uses one backend. The target is a ratio of at most 2 to a scan.'],
    };
  },
};

/** Inserts directly, because validating a million messages would take longer than the measurement. */
async function fill(pool: Pool, count: number, bytes: number): Promise<void> {
  await pool.query('truncate trunkline.messages');
  const bodies = Array.from({ length: batchSize }, () => jsonEvent(bytes));
  await pool.query(
    `insert into trunkline.messages (queue_id, id, visible_at, sent_at, message_id, sender_id, attributes, body)
    select queue.id, nextval('trunkline.messages_id_seq'), now(), now(), gen_random_uuid(), 'bench', $3, body
    from trunkline.queues as queue, (select unnest($1::text[]) as body from generate_series(1, $2)) as batch`,
    [bodies, count / batchSize, nextAttributes()],
  );
  await pool.query('vacuum analyze trunkline.messages');
}
