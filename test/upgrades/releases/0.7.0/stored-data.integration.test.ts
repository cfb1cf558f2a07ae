import { beforeAll, expect, it } from 'vitest';
import { Trunkline } from '../../../../src/client/index.ts';
import { applyQueues } from '../../../../src/entries/migrate/index.ts';
import { migrate } from '../../../../src/migrator/migrate.ts';
import { useDatabase } from '../../../support/database.ts';
import { readShifted, restoreDump } from '../../fixtures.ts';
import { queueReader } from '../../queue-reader.ts';
import { declarations, type Fixture, fixtureFile, ownerRole, readState } from './fixture.ts';

// record.ts shows what 0.7.0 wrote into the database.

const { url, pool } = useDatabase({ isMigrated: false });
const trunkline = new Trunkline(pool);
let fixture: Fixture;
let upgradedState: unknown;
const { receive, handleOf } = queueReader(pool, () => fixture.handles);

beforeAll(async () => {
  fixture = readShifted(fixtureFile, 0);
  await restoreDump(url, fixture.dump, ownerRole);
  await migrate(url);
  upgradedState = await readState(pool);
});

it('reports the same queues, messages and schedules', () => {
  expect(upgradedState).toMatchObject(fixture.state);
  expect(fixture.state['schedules']).toMatchObject([
    { schedule_name: 'eventbridge' },
    { schedule_name: 'last-day' },
    { schedule_name: 'macro', created_by: ownerRole },
    { schedule_name: 'skipping', skipped_runs: '1' },
  ]);
});

it('sends for an owner, and keeps the name of a changed schedule unique', async () => {
  const message = { scheduleName: 'macro', queueName: 'scheduled', messageBody: 'new' };
  await trunkline.sendScheduleNow({ scheduleName: 'macro' });
  expect(await receive('scheduled')).toEqual(['run']);
  await trunkline.createSchedule({ ...message, cron: '@yearly' });
  expect((await readState(pool))['schedules']).toHaveLength(4);
});

it.each([
  ['eventbridge', 'Dy HH24:MI', /^Mon 00:30$/],
  ['last-day', 'DD HH24:MI', /^(28|29|30|31) 14:30$/],
])('finds the next run of the schedule %s in its legacy zone', async (name, format, expected) => {
  await trunkline.pauseSchedule({ scheduleName: name });
  await pool.query(`update trunkline.schedules set due_at = now() where name = $1`, [name]);
  await trunkline.resumeSchedule({ scheduleName: name });
  const { rows } = await pool.query(
    `select to_char(next_run_at at time zone 'UTC', $2) as next from trunkline.schedule_overview
    where schedule_name = $1`,
    [name, format],
  );
  expect(rows[0].next).toMatch(expected);
});

it('keeps the limit that an operator lowered when the same declarations are applied', async () => {
  expect(await applyQueues(url, declarations)).toEqual([]);
  expect(await applyQueues(url, declarations, { overrideLimits: true })).toHaveLength(1);
});

it('accepts receipt handles that have the mark of their message', async () => {
  await trunkline.deleteMessage(handleOf('held', 0));
  await trunkline.changeMessageVisibility({ ...handleOf('held', 1), visibilityTimeout: 0 });
  expect(await receive('held')).toHaveLength(1);
});
