import { beforeEach, describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openParty } from '../../support/sessions.ts';
import { call, createQueue } from '../../support/sql-api-calls.ts';
import { onlyItem } from '../../support/values.ts';
import { bodies, createTopic, select, text } from '../topics/topic-calls.ts';
import { createSchedule, later, newYear, overview, sendDue, yearly } from './schedule-calls.ts';

const database = useDatabase();
const { pool } = database;

const schedule_name = 'report';
let queue_name: string;

beforeEach(async () => {
  await pool.query('truncate trunkline.schedules, trunkline.schedule_names');
  queue_name = await createQueue(pool);
});

const read = async () => onlyItem(await call<object>(pool, 'list_schedules', {}));
const update = (given: object) => call(pool, 'update_schedule', { schedule_name, ...given });

describe('update_schedule', () => {
  beforeEach(() =>
    createSchedule(pool, {
      schedule_name,
      queue_name,
      cron: yearly,
      time_zone: 'Asia/Tokyo',
      missed_runs: 'skip',
      message_attributes: { a: text('1') },
      message_group_id: 'g',
    }),
  );

  it.each([
    [{}, {}],
    [{ cron: '0 0 2 1 *' }, { next_run_at: expect.any(Date) }],
    [{ time_zone: 'UTC' }, { next_run_at: expect.any(Date) }],
    [{ missed_runs: 'once' }, {}],
    [{ message_body: 'new' }, {}],
    [{ message_attributes: { b: text('2') } }, {}],
    [{ message_attributes: {} }, { message_attributes: null }],
    [{ message_group_id: '' }, { message_group_id: null }],
  ])('changes only %j', async (given, effects) => {
    const before = await read();
    await update(given);
    expect(await read()).toEqual({ ...before, ...given, ...effects });
  });

  it('takes a JSON body beside attributes of another type', async () => {
    await pool.query(
      `select trunkline.update_schedule('report', message_body => '{"a":1}'::jsonb, message_attributes => '{}'::json)`,
    );
    expect(await read()).toMatchObject({ message_body: '{"a": 1}', cron: yearly });
  });

  it('switches between cron and send_at, and between a queue and a topic', async () => {
    const topic_name = await createTopic(pool);
    await update({ send_at: newYear, topic_name, subject: 's' });
    await update({ message_body: 'new' });
    expect(await read()).toMatchObject({
      cron: null,
      next_run_at: newYear,
      queue_name: null,
      subject: 's',
    });
    await update({ cron: yearly, queue_name });
    expect(await read()).toMatchObject({ time_zone: 'UTC', topic_name: null, subject: null });
  });

  it('keeps a run that is due', async () => {
    await pool.query(`update trunkline.schedules set due_at = '2020-01-01Z'`);
    await update({ message_body: 'new' });
    expect(await read()).toMatchObject({ next_run_at: new Date('2020-01-01Z') });
  });

  it('keeps the last run of an expression whose years are over', async () => {
    await pool.query(
      `update trunkline.schedules
      set cron = 'cron(0 9 1 1 ? 2020)', due_at = '2020-01-01Z', missed_runs = 'once', created_by = 'dropped role'`,
    );
    await sendDue(pool);
    await expect(update({ owner: 'trunkline_messages', time_zone: 'UTC' })).rejects.toThrow(
      'never fires again',
    );
    await update({ owner: 'trunkline_messages' });
    await sendDue(pool);
    expect(await bodies(pool, queue_name)).toEqual([schedule_name]);
    expect(await overview(pool, schedule_name)).toBeUndefined();
  });

  it('refuses what create_schedule refuses, and a missing schedule', async () => {
    for (const given of [
      { cron: '61 * * * *' },
      { cron: yearly, send_at: newYear },
      { subject: 's' },
    ]) {
      await expect(update(given)).rejects.toMatchObject({ code: 'TQ012' });
    }
    await expect(update({ schedule_name: 'missing' })).rejects.toMatchObject({ code: 'TQ016' });
  });

  it('loses no field to a concurrent update', async () => {
    const [first, second] = [await openParty(database), await openParty(database)];
    await first.begin();
    await call(first.client, 'update_schedule', { schedule_name, message_body: 'new' });
    const waiting = call(second.client, 'update_schedule', { schedule_name, missed_runs: 'once' });
    await second.untilBlocked();
    await first.commit();
    await waiting;
    expect(await read()).toMatchObject({ message_body: 'new', missed_runs: 'once' });
  });
});

describe('A name has one schedule', () => {
  const create = (connection: Parameters<typeof createSchedule>[0], message_body: string) =>
    createSchedule(connection, { schedule_name, queue_name, message_body });

  it.each(['commit', 'rollback'] as const)('when its first creator ends with %s', async (end) => {
    const [first, second] = [await openParty(database), await openParty(database)];
    await first.begin();
    await create(first.client, 'first');
    await create(first.client, 'again');
    const waiting = create(second.client, 'second');
    await second.untilBlocked();
    await first[end]();
    await waiting;
    expect(await read()).toMatchObject({ message_body: 'second' });
  });

  it.each(['repeatable read', 'serializable'] as const)('under %s', async (level) => {
    const party = await openParty(database);
    await party.begin(level);
    await party.client.query('select from trunkline.settings');
    await create(pool, 'first');
    await create(pool, 'again');
    await expect(create(party.client, 'second')).rejects.toMatchObject({ code: '40001' });
  });

  it('when many callers create, delete and send it at once', async () => {
    const parties = await Promise.all([0, 1, 2, 3].map(() => openParty(database)));
    await Promise.all(
      parties.map(async ({ client }, index) => {
        for (let round = 0; round < 40; round++) {
          await create(client, 'x');
          const { rowCount } = await client.query('select from trunkline.schedules');
          expect(rowCount).toBeLessThan(2);
          if (index === 0) {
            await select(client, 'delete_schedule', schedule_name);
          } else if (index === 1) {
            await sendDue(client);
          }
        }
      }),
    );
    await sendDue(pool);
    expect((await pool.query('select from trunkline.schedule_names')).rowCount).toBe(0);
  });

  it('after its row was deleted from the table', async () => {
    await create(pool, 'first');
    await pool.query('delete from trunkline.schedules');
    await create(pool, 'second');
    await sendDue(pool, later(newYear, 1));
    expect(await bodies(pool, queue_name)).toEqual(['second']);
    expect(await overview(pool, schedule_name)).toBeUndefined();
  });
});
