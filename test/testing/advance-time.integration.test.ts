import { afterAll, beforeAll, beforeEach, expect, inject, it } from 'vitest';
import { startTestDatabase, type TestDatabase } from '../../src/testing/index.ts';

let database: TestDatabase;

beforeAll(async () => {
  database = await startTestDatabase({
    postgresUrl: inject('administrationUrl'),
    declarations: { queues: { orders: {}, 'steps.fifo': {} } },
  });
});
beforeEach(() => database.reset());
afterAll(() => database.stop());

async function pass(...periods: number[]): Promise<void> {
  for (const seconds of periods) {
    await database.advanceTime(seconds);
    await database.trunkline.runMaintenance();
  }
}

async function select(text: string): Promise<unknown[]> {
  return (await database.pool.query({ text, rowMode: 'array' })).rows.flat();
}

it('lets maintenance take the next sample', async () => {
  await pass(0);
  await database.trunkline.sendMessage({ queueName: 'orders', messageBody: 'x' });
  await pass(120, 86_400);
  expect(await select('select sum(sent)::integer from trunkline.queue_history')).toEqual([1]);
});

it('lets maintenance forget the group of an erased message', async () => {
  const { trunkline } = database;
  const queueName = 'steps.fifo';
  const ids = { messageGroupId: 'zelda', messageDeduplicationId: '1' };
  const { messageId } = await trunkline.sendMessage({ queueName, messageBody: 'x', ...ids });
  await trunkline.eraseMessages({ queueName, messageIds: [messageId] });
  // The commit horizon follows the oldest transaction of the whole server, which other tests share.
  const remainingGroups = async (): Promise<unknown[]> => {
    await pass(3_600);
    return await select('select group_id from trunkline.message_group_names');
  };
  await expect.poll(remainingGroups, { timeout: 20_000 }).toEqual([]);
});

it('moves a sample to the time of another that is stored after it', async () => {
  await pass(0);
  await database.pool.query(
    `insert into trunkline.queue_statistics
    select earlier.*
    from trunkline.queue_statistics as sample,
      jsonb_populate_record(sample, jsonb_build_object('sampled_at', sampled_at - interval '1 minute')) as earlier`,
  );
  const times = 'select sampled_at from trunkline.queue_statistics order by 1';
  const before = (await select(times)).map(Number);
  expect(before).not.toEqual([]);
  await database.advanceTime(60);
  expect((await select(times)).map(Number)).toEqual(before.map((ms) => ms - 60_000));
});

it('knows every column in which a time could hide', async () => {
  // It moves each timestamptz by its type. Decide about any other column that could hold a time, and list it here.
  const handled = [
    'archive_entries.earlier_errors',
    'maintenance_state.task_states',
    'messages.earlier_errors',
  ];
  const withoutTimes = [
    'count_deltas.dead_letters',
    'message_keys.heirs',
    'queues.declared_limits',
  ];
  // A time in one of these is what somebody wrote, or belongs to a feature that a test database lacks.
  const left = [
    'archive_entries.attributes',
    'event_log.details',
    'messages.attributes',
    'queues.home_columns',
    'queues.tags',
    'schedules.attributes',
    'schema_migrations.run_on',
    'staged_messages.attributes',
    'subscriptions.attributes',
    'topics.attributes',
    'topics.tags',
  ];
  const found = await select(
    `with recursive stored (name, type, is_nested) as (
      select relname || '.' || attname, atttypid, false
      from pg_class join pg_attribute on attrelid = pg_class.oid
      where relnamespace = 'trunkline'::regnamespace and relkind = 'r' and attnum > 0 and not attisdropped
      union
      select name, part.type, stored.is_nested or part.is_nested
      from stored
      join pg_type on pg_type.oid = stored.type
      cross join lateral (
        values (typelem, false), (typbasetype, true)
        union all select atttypid, true from pg_attribute where attrelid = typrelid
      ) as part (type, is_nested)
    )
    select distinct name collate "C"
    from stored join pg_type on pg_type.oid = stored.type
    where case
      when type = 'timestamptz'::regtype then is_nested
      else typcategory = 'D' or typname ~ '^(ts|date).*range$' or type in ('json'::regtype, 'jsonb'::regtype)
        or typelem = 0 and name ~ '_(at|until|since)$'
    end
    order by 1`,
  );
  expect(found).toEqual([...handled, ...withoutTimes, ...left].sort());
});
