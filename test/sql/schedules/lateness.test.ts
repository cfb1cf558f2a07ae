import { beforeEach, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openParty, openSession } from '../../support/sessions.ts';
import { createQueue } from '../../support/sql-api-calls.ts';
import { requireDefined } from '../../support/values.ts';
import { select } from '../topics/topic-calls.ts';
import { createSchedule, dueTimes, later, overview, sendDue } from './schedule-calls.ts';

const database = useDatabase();
const { pool } = database;

let queue_name: string;

beforeEach(async () => {
  await pool.query('delete from trunkline.schedules');
  queue_name = await createQueue(pool);
});

async function hourly(missed_runs: string) {
  const name = await createSchedule(pool, { queue_name, cron: '0 * * * *', missed_runs });
  const first = requireDefined(await overview(pool, name)).next_run_at;
  return { name, hour: (hours: number) => later(first, hours * 3_600) };
}

it('shows the runs that were skipped, also before one that was sent', async () => {
  const { name, hour } = await hourly('skip');
  await sendDue(pool, hour(0));
  expect(await overview(pool, name)).toMatchObject({ skipped_runs: '0', last_skipped_at: null });
  await sendDue(pool, hour(1.5));
  expect(await overview(pool, name)).toMatchObject({ skipped_runs: '1', last_skipped_at: hour(1) });
  await sendDue(pool, hour(5));
  await sendDue(pool, hour(6));
  await createSchedule(pool, {
    schedule_name: name,
    queue_name,
    cron: '0 * * * *',
    missed_runs: 'skip',
  });
  expect(await overview(pool, name)).toMatchObject({ skipped_runs: '4', last_skipped_at: hour(4) });
  expect(await dueTimes(pool, queue_name)).toEqual([hour(0), hour(5), hour(6)]);
});

it('counts at most 100 runs of one outage, and none that were merged', async () => {
  const [skip, once] = [await hourly('skip'), await hourly('once')];
  await sendDue(pool, skip.hour(5_000.5));
  expect(await overview(pool, skip.name)).toMatchObject({
    skipped_runs: '100',
    last_skipped_at: skip.hour(5_000),
  });
  expect(await overview(pool, once.name)).toMatchObject({ skipped_runs: '0' });
});

it('shows a schedule as overdue while nothing tries to send it', async () => {
  const pending = await createSchedule(pool, { queue_name });
  const late = await createSchedule(pool, { queue_name, send_at: later(new Date(), -480) });
  expect(await overview(pool, pending)).toMatchObject({ is_overdue: false });
  expect(await overview(pool, late)).toMatchObject({ is_overdue: true });
  await select(pool, 'pause_schedule', late);
  expect(await overview(pool, late)).toMatchObject({ is_overdue: false });
});

it('warns once per transaction while maintenance is overdue', async () => {
  const session = await openSession(database);
  const warnings: unknown[] = [];
  session.on('notice', ({ severity, message }) => warnings.push(`${severity} ${message}`));
  const createThree = async () => {
    await session.query(
      `select trunkline.create_schedule('n' || n, $1, message_body => 'x', cron => '0 0 1 1 *')
      from generate_series(1, 3) as n`,
      [queue_name],
    );
    return warnings.splice(0);
  };
  expect(await createThree()).toEqual([expect.stringMatching(/^WARNING Maintenance.*never run/)]);
  await pool.query('call trunkline.run_maintenance()');
  expect(await createThree()).toEqual([]);
  await pool.query(
    `update trunkline.maintenance_state set last_run_at = now() - interval '8 minutes'`,
  );
  expect(await createThree()).toEqual([expect.stringContaining('last ran at')]);
});

it('names a locked table', async () => {
  const name = await createSchedule(pool, { queue_name });
  const party = await openParty(database);
  await party.begin();
  await party.client.query('lock table trunkline.messages in share mode');
  await sendDue(pool);
  expect((await overview(pool, name))?.last_error).toBe(
    'Another transaction has locked the table trunkline.messages.',
  );
});
