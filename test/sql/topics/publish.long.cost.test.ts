import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { createTopic, publish } from './topic-calls.ts';

const database = useDatabase();
const { pool } = database;

it.runIf(process.platform === 'linux').each([
  { kind: 'plain text', count: 1_500, body: 'x'.repeat(250_000) },
  // The envelope is six times as large as the message.
  { kind: 'control characters', count: 400, body: '\u0001'.repeat(150_000) },
])('publishes a large message of $kind to $count queues in bounded memory', async (given) => {
  const topic = await createTopic(pool);
  await pool.query(
    `select trunkline.create_queue(name), trunkline.subscribe($1, name)
    from generate_series(1, $2) as number, concat(number, '-', $1::text) as name`,
    [topic, given.count],
  );

  const session = await openSession(database);
  await publish(session, topic, given.body);

  const { rows } = await session.query(
    `select
      substring(pg_read_file('/proc/self/status') from 'VmHWM:\\s*(\\d+)')::integer as peak_kilobytes,
      (select count(*)::integer from trunkline.queue_backlog where queue_name like '%' || $1 and visible = 1) as queues`,
    [topic],
  );
  expect(rows[0].queues).toBe(given.count);
  expect(rows[0].peak_kilobytes).toBeLessThan(200_000);
});
