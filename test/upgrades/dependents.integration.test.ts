import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { signaturesOf } from '../../src/migrator/installed/dependents.ts';
import { migrate } from '../../src/migrator/migrate.ts';
import { previewMigration } from '../../src/migrator/migration-plan.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import { readSchemaFiles } from '../../src/migrator/sql/schema-files.ts';
import { useDatabase } from '../support/database.ts';
import { openSession, openSessionAs } from '../support/sessions.ts';
import { requireDefined } from '../support/values.ts';
import { addBacklog, restore051 } from './backlog.ts';
import { extractCommit, isInHistory } from './released-build.ts';
import { releases } from './releases.ts';

const fresh = useDatabase();
const database = useDatabase({ isMigrated: false });
const reported = useDatabase({ isMigrated: false });
const { url, pool } = database;
const previous = requireDefined(releases.at(-1));

it('fails a dry run and an upgrade alike, and begins with the objects to drop', async () => {
  await restore051(url, pool);
  await addBacklog(pool);
  await pool.query(
    `create function throttle(name text) returns void
    begin atomic select trunkline.set_queue_limits(name, 1); end;
    create function remind() returns void
    begin atomic select trunkline.create_schedule('a', queue_name => 'a', message_body => 'a', cron => '@daily'); end;
    create function enqueue() returns void begin atomic select from trunkline.send_message('backlog', 'a'); end;
    create view report as select * from trunkline.queue_backlog`,
  );
  const error = {
    name: 'MigrationError',
    message:
      'Drop function public.remind() and function public.throttle(text) before this upgrade, and create them again afterwards. They depend on trunkline.create_schedule and trunkline.set_queue_limits, which this version replaces or removes. Nothing has been changed.',
  };
  await expect(previewMigration(await openSession(database), () => {})).rejects.toMatchObject(
    error,
  );
  await expect(migrate(url)).rejects.toMatchObject(error);
  await expect(pool.query('select precedence from trunkline.messages')).rejects.toThrow();

  await pool.query('drop function throttle, remind');
  const messages: string[] = [];
  await migrate(url, (message) => messages.push(message));
  // Those two were only replaced, and the private functions are too many to list.
  expect(messages.join()).not.toContain('Dropped');
  await pool.query('select enqueue(); select from report');
});

it.runIf(isInHistory(previous.commit))(
  'keeps each view readable for roles that may select from it, but may call no function',
  async () => {
    const migrationsDirectory = join(await extractCommit(previous.commit), 'migrations');
    await migrate(reported.url, undefined, {
      release: { ...thisRelease, version: previous.version, migrationsDirectory },
    });
    const reader = `reader_${randomUUID().slice(0, 8)}`;
    await reported.pool.query(
      `create role ${reader};
      grant usage on schema trunkline to ${reader};
      grant select on all tables in schema trunkline to ${reader}`,
    );
    onTestFinished(async () => {
      await reported.pool.query(`drop owned by ${reader}; drop role ${reader}`);
    });
    const { rows: views } = await reported.pool.query(
      `select viewname as name from pg_views where schemaname = 'trunkline' and viewname !~ '^_'`,
    );
    async function listReadable(): Promise<string[]> {
      const readable = [];
      for (const role of [reader, 'pg_read_all_data']) {
        const session = await openSessionAs(reported, role);
        for (const { name } of views) {
          if (await session.query(`select * from trunkline.${name}`).catch(() => false)) {
            readable.push(`${role}: ${name}`);
          }
        }
      }
      return readable;
    }

    const before = await listReadable();
    expect(before).not.toEqual([]);
    await migrate(reported.url);
    expect(await listReadable()).toEqual(expect.arrayContaining(before));
  },
);

it('reads from the files the very signatures that PostgreSQL creates', async () => {
  const { definitions } = await readSchemaFiles(thisRelease.migrationsDirectory);
  const { rows } = await fresh.pool.query(
    `select
      array(
        select to_regprocedure(format('trunkline.%s(%s)', name, array_to_string(types, ', ')))::text
        from jsonb_to_recordset($1) as defined (name text, types text[])
        order by 1
      ) as read,
      array(
        select oid::regprocedure::text from pg_proc where pronamespace = 'trunkline'::regnamespace order by 1
      ) as created`,
    [JSON.stringify(definitions.flatMap(signaturesOf))],
  );
  expect(rows[0].read).toEqual(rows[0].created);
});
