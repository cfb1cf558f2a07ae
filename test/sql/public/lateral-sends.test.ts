import { beforeAll, describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue } from '../../support/sql-api-calls.ts';

const database = useDatabase();
const { pool } = database;

beforeAll(async () => {
  await pool.query(`
    create table public.orders as select id, (id % 3)::text as customer from generate_series(1, 60) as id;
    analyze public.orders;
    create table public.paid with (autovacuum_enabled = off) as select id from public.orders where id <= 20`);
});

const bodies = ['customer', 'customer::json', 'customer::jsonb'];
const delays = ['0', '0.5'];

/** Calls of every function that sends one message, to the queue or topic `$1`. */
const calls = [
  ...bodies.flatMap((body) => [
    `publish($1::text, ${body})`,
    ...delays.flatMap((delay) => [
      `send_message($1::text, ${body}, ${delay})`,
      `send_keyed_message($1::text, gen_random_uuid()::text, ${body}, delay_seconds => ${delay})`,
      `send_keyed_job($1::text, gen_random_uuid()::text, ${body}, delay_seconds => ${delay})`,
    ]),
  ]),
  `sqs_request('SendMessage', json_build_object('QueueUrl', '/000000000000/' || $1::text, 'MessageBody', customer)::text)`,
];

describe.each(calls)('A lateral call of %s', (call) => {
  it.each([
    { rows: 'rows with equal values', condition: 'true', expected: 60 },
    {
      rows: 'the rows that a join keeps',
      condition: 'id in (select id from public.paid)',
      expected: 20,
    },
  ])('sends one message for each of $rows', async ({ condition, expected }) => {
    const queue = await createQueue(pool);
    await pool.query('select trunkline.create_topic($1), trunkline.subscribe($1, $1)', [queue]);
    const sent = await pool.query(
      `select from public.orders, trunkline.${call} where ${condition}`,
      [queue],
    );
    const stored = await pool.query('select from trunkline.queue_messages where queue_name = $1', [
      queue,
    ]);
    expect([sent.rowCount, stored.rowCount]).toEqual([expected, expected]);
  });

  it('is not cached when there is memory for any result', async () => {
    const session = await openSession(database);
    await session.query(`set work_mem = '1GB'`);
    const { rows } = await session.query(`explain select from public.orders, trunkline.${call}`, [
      'orders',
    ]);
    expect(JSON.stringify(rows)).not.toContain('Memoize');
  });

  it('costs too little for JIT compilation', async () => {
    for (const query of [
      `select to_json(sent)::text from public.orders, trunkline.${call} as sent`,
      // The planner expects 100 elements in any JSON array.
      `select trunkline.${call} from json_array_elements_text('[1]') as customer`,
    ]) {
      const { rows } = await pool.query(`explain (format json) ${query}`, ['orders']);
      expect(rows[0]['QUERY PLAN'][0].Plan['Total Cost']).toBeLessThan(100_000);
    }
  });
});
