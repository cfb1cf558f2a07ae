import { beforeEach, expect, it, vi } from 'vitest';
import { DatabaseSource, Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue, receiveOne, send } from '../../support/sql-api-calls.ts';

const { pool } = useDatabase();
const trunkline = new Trunkline(pool);

beforeEach(async () => {
  await pool.query(`
    delete from trunkline.schedules;
    delete from trunkline.message_move_tasks;
    delete from trunkline.count_deltas;
    delete from trunkline.queue_progress;
    delete from trunkline.maintenance_state`);
});

/** Returns how many seconds after a run the next one is due. */
async function intervalSeconds(): Promise<number> {
  const { rows } = await pool.query(`
    select min(seconds) as seconds
    from generate_series(1, 61) as seconds
    where trunkline._is_maintenance_due(
      jsonb_populate_record(
        null::trunkline.maintenance_state,
        jsonb_build_object('last_run_at', now() - make_interval(secs => seconds), 'is_run_by_server', false)
      ),
      now()
    )`);
  return rows[0].seconds;
}

async function startTraffic(): Promise<string> {
  const queueName = await createQueue(pool);
  await send(pool, queueName, 'light');
  return queueName;
}

const dueSchedule = `select trunkline.create_schedule($1, queue_name => $1, message_body => 'due', send_at => now())`;

it.each([
  ['a schedule that is due at once', dueSchedule],
  ['many messages', `select trunkline.send_message_batch($1, array_fill('a'::text, array[500]))`],
  [
    'many failures',
    `insert into trunkline.count_deltas (queue_id, added, removed, failed)
    select id, 0, 0, 1 from trunkline.queues, generate_series(1, 500) where name = $1`,
  ],
  [
    'many messages in flight',
    `insert into trunkline.queue_progress (queue_id, in_flight_sample, hidden_sample, sampled_at, watched_until)
    select id, 501, 501, now(), 'infinity' from trunkline.queues where name = $1`,
  ],
])('runs every four seconds under light traffic, but every two for %s', async (_, statement) => {
  const queueName = await startTraffic();
  expect(await intervalSeconds()).toBe(4);
  await pool.query(statement, [queueName]);
  expect(await intervalSeconds()).toBe(2);
});

it('runs every two seconds for a move task', async () => {
  const deadLetters = await startTraffic();
  await createQueue(pool, {
    RedrivePolicy: { deadLetterTargetArn: deadLetters, maxReceiveCount: 1 },
  });
  await pool.query('select trunkline.start_message_move_task($1)', [deadLetters]);
  expect(await intervalSeconds()).toBe(2);
});

it('tells a consumer that it is idle, unless a schedule is near or due', async () => {
  const queueName = await createQueue(pool);
  const source = new DatabaseSource(trunkline, queueName);
  const isIdle = async (): Promise<boolean> => {
    await pool.query(
      `update trunkline.maintenance_state set last_run_at = now() - interval '2 seconds'`,
    );
    const onIdle = vi.fn();
    await source.maintain({ timeLimitMs: 60_000, onIdle, signal: new AbortController().signal });
    return onIdle.mock.calls.length > 0;
  };
  expect([await isIdle(), await isIdle()]).toEqual([false, true]);

  await pool.query(dueSchedule, [queueName]);
  await pool.query(`update trunkline.schedules set attempt_at = now() + interval '2.9 seconds'`);
  expect(await isIdle()).toBe(false);

  await pool.query(`update trunkline.schedules set attempt_at = now()`);
  await isIdle();
  expect(await receiveOne(pool, queueName)).toMatchObject({ body: 'due' });
});
