import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { Kysely, PostgresDialect } from 'kysely';
import { expect, expectTypeOf, it } from 'vitest';
import type { TrunklineViews } from '../../src/client/index.ts';
import { useDatabase } from '../support/database.ts';
import { createQueue } from '../support/sql-api-calls.ts';

const { pool } = useDatabase();

const source = readFileSync(
  resolve(import.meta.dirname, '../../src/client/shared/views.ts'),
  'utf8',
);
const views = [...source.matchAll(/'(trunkline\.\w+)': \{(.*?)\}/gs)].map(
  ([, view, body = '']) => ({
    view,
    columns: [...body.matchAll(/(\w+): (\S+)( \| null)?;/g)].map(([, name = '', type, orNull]) => ({
      name,
      type,
      isNullable: orNull !== undefined || type === 'unknown',
    })),
  }),
);

const typesInPg: Record<string, string> = {
  bigint: 'string',
  boolean: 'boolean',
  'double precision': 'number',
  integer: 'number',
  interval: 'Interval',
  jsonb: 'unknown',
  numeric: 'string',
  text: 'string',
  'timestamp with time zone': 'Date',
  uuid: 'string',
};

it('has the columns and types of the public views in the catalog', async () => {
  const { rows } = await pool.query<{ name: string; type: string }>(
    `select concat_ws('.', 'trunkline', relname, attname) as name, format_type(atttypid, null) as type
    from pg_class
    join pg_attribute on attrelid = pg_class.oid
    where relnamespace = 'trunkline'::regnamespace and relkind = 'v' and relname !~ '^_'
    order by relname, attnum`,
  );
  expect(
    views.flatMap(({ view, columns }) =>
      columns.map(({ name, type }) => `${view}.${name}: ${type}`),
    ),
  ).toEqual(
    rows.map(
      ({ name, type }) => `${name}: ${type.replace(/[^[]+/, (base) => typesInPg[base] ?? base)}`,
    ),
  );
});

// The catalog does not know whether a view's column can be null, so every view gets rows that are as bare as possible.
it('allows null wherever a view returns it', async () => {
  const worker = {
    uptimeMs: 0,
    pid: 1,
    host: 'host',
    isStopping: false,
    jobs: [{ queue_name: 'plain', concurrency: 1, running: 0, message_ids: [], durations_ms: [] }],
  };
  for (const statement of [
    `select trunkline.create_queue(name) from unnest('{dead, empty, gone}'::text[]) as name`,
    `select trunkline.create_queue('plain', '{"RedrivePolicy": {"deadLetterTargetArn": "dead", "maxReceiveCount": 1}}')`,
    `select trunkline.set_archive_retention(name, 3600) from unnest('{plain, empty}'::text[]) as name`,
    `update trunkline.queues set declared_limits = '{"archiveRetentionSeconds": 3600}' where name = 'plain'`,
    `select trunkline.discard_messages('plain', array[trunkline.send('plain', 'x')])`,
    `select trunkline.send_message_batch('plain', array['x', 'y', 'z'])`,
    `select trunkline.dead_letter_message('plain', receipt_handle, '') from trunkline.receive_message('plain')`,
    `select trunkline.receive_message('plain', 1, 3600), trunkline.pause_group('plain', 'group')`,
    `select trunkline.create_queue('a.fifo', '{"FifoQueue": true}'), trunkline.send('a.fifo', 'x', null, null, 'a', 'a')`,
    `select trunkline.create_topic('unused'), trunkline.create_topic('news')`,
    `select trunkline.subscribe('news', 'gone', '{"RedrivePolicy": {"deadLetterTargetArn": "dead"}}')`,
    `select trunkline.subscribe('news', 'plain')`,
    `select trunkline.delete_queue('gone')`,
    `select trunkline.publish('news', 'x')`,
    `select trunkline.create_schedule('once', queue_name => 'plain', send_at => now() + '1 day', message_body => 'x')`,
    `select trunkline.create_schedule('daily', topic_name => 'news', cron => '0 0 * * *', message_body => 'x')`,
    `select trunkline.pause_schedule('daily')`,
    `select trunkline._record_worker(gen_random_uuid(), '${JSON.stringify(worker)}')`,
    'call trunkline.run_maintenance()',
  ]) {
    await pool.query(statement);
  }
  for (const { view, columns } of views) {
    const { rows } = await pool.query(`select * from ${view}`);
    expect.soft(rows.length, view).toBeGreaterThan(0);
    const withNull = columns.filter(({ name }) => rows.some((row) => row[name] === null));
    expect
      .soft(
        withNull.filter(({ isNullable }) => !isNullable),
        view,
      )
      .toEqual([]);
  }
});

it('types a query of Kysely', async () => {
  const queue = await createQueue(pool);
  const row = await new Kysely<object>({ dialect: new PostgresDialect({ pool }) })
    .withTables<TrunklineViews>()
    .selectFrom('trunkline.queue_backlog')
    .select(['visible', 'paused_at', 'estimated_drain_time'])
    .where('queue_name', '=', queue)
    .executeTakeFirstOrThrow();
  expectTypeOf(row).toMatchObjectType<{ visible: string; paused_at: Date | null }>();
  expect([row.visible, row.paused_at, row.estimated_drain_time?.toPostgres()]).toEqual([
    '0',
    null,
    '0',
  ]);
});
