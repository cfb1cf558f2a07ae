import { beforeAll, expect, it } from 'vitest';
import { migrate } from '../../../src/migrator/migrate.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession, openSessionAs } from '../../support/sessions.ts';
import { createQueue, receive, send } from '../../support/sql-api-calls.ts';
import { temporaryRole } from '../access/temporary-role.ts';
import { sample, storeMany } from './reports.ts';

const database = useDatabase();
const { pool } = database;

/** Counts the calls of each function that a query of the view makes. */
async function callsFor(columns: string) {
  const session = await openSession(database);
  await session.query(`begin; set local track_functions = 'pl'`);
  await session.query(`select ${columns} from trunkline.queue_backlog`);
  const { rows } = await session.query(
    'select funcname, calls::integer from pg_stat_xact_user_functions where calls > 0',
  );
  await session.query('commit');
  return Object.fromEntries(rows.map(({ funcname, calls }) => [funcname, calls]));
}

beforeAll(async () => {
  const [empty, waiting] = [await createQueue(pool), await createQueue(pool)];
  const busy = await createQueue(pool, {
    RedrivePolicy: {
      deadLetterTargetArn: `arn:aws:sqs:us-east-1:000000000000:${empty}`,
      maxReceiveCount: 3,
    },
  });
  await storeMany(pool, waiting, 2);
  await sample(pool, new Date(Date.now() - 120_000));
  await storeMany(pool, busy, 6);
  await send(pool, busy, 'later', { delay_seconds: 900 });
  await receive(pool, busy, { max_number_of_messages: 2, visibility_timeout: 3_600 });
});

it('computes only the columns that a query uses, and each of them once', async () => {
  expect(await callsFor('queue_name, paused_at')).toEqual({ _clock: 1 });
  const counts = { _clock: 1, _report_states: 3, _in_flight_until: 1 };
  expect(await callsFor('visible')).toEqual(counts);
  expect(await callsFor('visible, in_flight, delayed')).toEqual(counts);
  expect(await callsFor('in_per_minute, out_per_minute')).toEqual({
    _clock: 1,
    _report_rates: 3,
    _require_queue: 3,
  });
});

it('has the figures of earlier releases', async () => {
  const columns = `visible, in_flight, delayed, oldest_visible_age, oldest_in_flight_age, dead_letters_waiting,
    in_per_minute, out_per_minute, estimated_drain_time`;
  const { rows } = await pool.query(
    `with backlog as materialized (table trunkline.queue_backlog),
    -- One of the ages tells when the view has read the clock.
    clock as (
      select min(received_at) + (select max(oldest_in_flight_age) from backlog) as now from trunkline.in_flight_messages
    )
    select
      (select json_agg(row(queue_name, ${columns}) order by queue_name) from backlog) as current,
      (
        select json_agg(row(name, ${columns}) order by name)
        from trunkline.queues, clock, trunkline._report_backlog(id, clock.now)
      ) as earlier`,
  );
  expect(rows[0].current).toHaveLength(3);
  expect(rows[0].current).toEqual(rows[0].earlier);
});

it('stays readable in an upgrade for a role that was granted only the earlier function', async () => {
  const reader = await temporaryRole(pool);
  const { rows } = await pool.query(
    `select proname from pg_proc where proname ~ '^_report_' and proname <> '_report_backlog'`,
  );
  await pool.query(`
    grant usage on schema trunkline to ${reader};
    grant select on trunkline.queue_backlog to ${reader};
    grant execute on function trunkline._report_backlog to ${reader};
    ${rows.map(({ proname }) => `alter function trunkline.${proname} rename to old${proname};`).join('')}
    delete from trunkline.installed_files;
  `);
  await migrate(database.url);
  const session = await openSessionAs(database, reader);
  expect((await session.query('table trunkline.queue_backlog')).rows).toHaveLength(3);
});
