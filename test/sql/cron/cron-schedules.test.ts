import { beforeEach, describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { call, createQueue } from '../../support/sql-api-calls.ts';
import {
  createSchedule,
  dueTimes,
  later,
  newYear,
  overview,
  sendDue,
} from '../schedules/schedule-calls.ts';

const database = useDatabase();
const { pool } = database;

let queue_name = '';
beforeEach(async () => {
  await pool.query('delete from trunkline.schedules');
  queue_name = await createQueue(pool);
});

describe('Creating a schedule', () => {
  async function warningsOf(cron: string) {
    const session = await openSession(database);
    const warnings: string[] = [];
    session.on('notice', ({ severity, message = '' }) => {
      if (severity === 'WARNING' && message.includes(cron)) {
        warnings.push(message);
      }
    });
    await createSchedule(session, { queue_name, cron });
    return warnings;
  }

  it.each([
    ['0 0 */2 * MON', 'either.*require both'],
    ['0 0 1 * */2', 'either.*require both'],
    ['0 9 1-31 * 1-5', 'matches every day'],
    ['0 9 1/1 * 1-5', 'matches every day'],
    ['0 9 13 * 0-6', 'matches every day'],
    ['0 6 ? * 2', 'Write names'],
    ['0 6 * * 2#1', 'Write names'],
    ['0 6 * * 6L', 'Write names'],
  ])('warns about "%s"', async (cron, warning) => {
    expect(await warningsOf(cron)).toEqual([expect.stringMatching(warning)]);
  });

  it.each([
    ...['0 9 */1 * 1-5', '0 0 */2 * *', '0 0 13 * FRI', '0 0 1-31/2 * MON', '@daily'],
    ...['0 6 ? * MON#2', '0 6 ? * 0', '0 6 L * ?', 'cron(0 6 ? * 2 *)'],
  ])('does not warn about "%s"', async (cron) => {
    expect(await warningsOf(cron)).toEqual([]);
  });

  it.each(['cron(0 0 1 1 ? 2020)', '* 2 * 3 SUN#L'])('refuses "%s"', async (cron) => {
    await expect(
      createSchedule(pool, { queue_name, cron, time_zone: 'Europe/Berlin' }),
    ).rejects.toMatchObject({ code: 'TQ012', message: expect.stringContaining('never fires') });
  });
});

describe('A schedule with a last year', () => {
  const cron = `cron(0 0 1,2 1 ? ${newYear.getUTCFullYear()})`;
  const lastRun = later(newYear, 86_400);

  it('is removed after its last run', async () => {
    const name = await createSchedule(pool, { queue_name, cron });
    await sendDue(pool, newYear);
    await sendDue(pool, lastRun);
    expect(await dueTimes(pool, queue_name)).toEqual([newYear, lastRun]);
    expect(await overview(pool, name)).toBeUndefined();
  });

  it.each([
    ['once', [lastRun]],
    ['skip', []],
  ])('is removed after downtime with missed_runs %s', async (missed_runs, expected) => {
    const name = await createSchedule(pool, { queue_name, cron, missed_runs });
    await sendDue(pool, later(lastRun, 1e8));
    expect(await dueTimes(pool, queue_name)).toEqual(expected);
    expect(await overview(pool, name)).toBeUndefined();
  });

  it('cannot be resumed if its last run fell within the pause', async () => {
    const schedule_name = await createSchedule(pool, { queue_name, cron });
    await pool.query(`
      update trunkline.schedules
      set cron = 'cron(0 0 1 1 ? 2020)', due_at = '2020-01-01Z', paused_at = '2019-01-01Z', attempt_at = null`);
    await expect(call(pool, 'resume_schedule', { schedule_name })).rejects.toMatchObject({
      code: 'TQ012',
      message: expect.stringContaining('never fires again'),
    });
  });
});

describe('An upgrade', () => {
  // biome-ignore format: One case per line is easier to compare.
  it.each([
    ['moves a run from the weekend', '0 9 */1 * 1-5', 'UTC', '2027-01-01T12:00Z', '2027-01-02T09:00Z', '2027-01-04T09:00Z'],
    ['also if it is due', '0 9 */1 * 1-5', 'UTC', '2027-01-02T12:00Z', '2027-01-02T09:00Z', '2027-01-04T09:00Z'],
    ['keeps a due run that still matches', '0 9 */1 * 1-5', 'UTC', '2027-01-02T12:00Z', '2027-01-01T09:00Z', '2027-01-01T09:00Z'],
    ['restores a run in spring', '30 2-14/12 * * *', 'Europe/Berlin', '2027-03-27T20:00Z', '2027-03-28T12:30Z', '2027-03-28T01:00Z'],
    ['drops a repeated run in autumn', '30 2-14/12 * * *', 'Europe/Berlin', '2027-10-31T00:40Z', '2027-10-31T01:30Z', '2027-10-31T13:30Z'],
    ['adds one to a list of minutes', '0,30 2 * * *', 'Europe/Berlin', '2027-10-31T00:40Z', '2027-11-01T01:00Z', '2027-10-31T01:00Z'],
    ['passes over an expression that no longer fires', '0 0 30 2 */1', 'UTC', '2027-01-01', '2027-02-01', '2027-02-01'],
    ['passes over a zone that has vanished', '*/5 * * * *', 'Mars/Olympus', '2027-01-01', '2027-02-01', '2027-02-01'],
  ])('%s', async (_, cron, zone, now, stored, corrected) => {
    const active = await createSchedule(pool, { queue_name, cron: '@daily' });
    const paused = await createSchedule(pool, { queue_name, cron: '@daily' });
    await pool.query(
      'update trunkline.schedules set cron = $1, time_zone = $2, due_at = $3, attempt_at = $3',
      [cron, zone, new Date(stored)],
    );
    await call(pool, 'pause_schedule', { schedule_name: paused });
    await pool.query('select trunkline._correct_cron_runs($1)', [new Date(now)]);
    const next = new Date(corrected);
    expect(await overview(pool, active)).toMatchObject({ next_run_at: next, next_attempt_at: next });
    expect(await overview(pool, paused)).toMatchObject({ next_run_at: next, next_attempt_at: null });
  });
});
