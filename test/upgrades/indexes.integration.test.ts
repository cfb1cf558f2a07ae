import type { Client } from 'pg';
import { beforeAll, describe, expect, it } from 'vitest';
import { migrate } from '../../src/postgres/migrate/migrate.ts';
import { previewMigration } from '../../src/postgres/migrate/migration-plan.ts';
import { query } from '../server/embedded/test-postgres.ts';
import { useDatabase } from '../support/database.ts';
import { program, usePgBouncer } from '../support/pgbouncer-process.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { isRunnable } from '../support/programs.ts';
import { openSession } from '../support/sessions.ts';
import { addBacklog, restore051 } from './backlog.ts';
import { makeRelease } from './made-up-release.ts';

const fresh = useDatabase();

async function listIndexes({ pool }: typeof fresh): Promise<unknown[]> {
  const { rows } = await pool.query(
    `select pg_get_indexdef(indexrelid) as definition, indisvalid
    from pg_index join pg_class on oid = indrelid
    where relnamespace = 'trunkline'::regnamespace
    order by definition`,
  );
  return rows;
}

/** Opens a transaction that stalls every concurrent build, although it uses no table. */
async function holdSnapshot(database: typeof fresh): Promise<Client> {
  const session = await openSession(database);
  await session.query(
    `set application_name = 'long report'; begin isolation level repeatable read; select 1`,
  );
  return session;
}

function startMigration(...[url, , options]: Parameters<typeof migrate>) {
  const messages: string[] = [];
  const done = migrate(url, (message) => messages.push(message), options);
  done.catch(() => {});
  const says = (text: RegExp) => expect.poll(() => messages.join('\n')).toMatch(text);
  return { done, says };
}

const waitsForReport = /waiting for process \d+ \(application_name long report/;

describe('An upgrade from 0.5.1 with a backlog', () => {
  const database = useDatabase({ isMigrated: false });
  const { url, pool } = database;

  it('reads fewer than 200 pages of messages under its lock, even after a redrive', async () => {
    await restore051(url, pool);
    await addBacklog(pool);
    await pool.query(
      `select trunkline.create_queue('dead-' || n), trunkline.create_queue('source-' || n, jsonb_build_object(
        'RedrivePolicy', jsonb_build_object(
          'deadLetterTargetArn', 'arn:aws:sqs:us-east-1:000000000000:dead-' || n, 'maxReceiveCount', 1
        )::text
      ))
      from generate_series(1, 100) as n;
      -- What a redrive to the queue leaves.
      insert into trunkline.count_deltas (queue_id, added, removed, cause)
      select id, 1, 1, 'moved' from trunkline.queues where name = 'backlog';
      -- The counters include earlier transactions until they are flushed, so this subtracts their value at the start.
      create table pages (count bigint);
      create function count_pages() returns bigint return (
        select pg_stat_get_xact_blocks_fetched(to_regclass('trunkline.messages'))
      );
      create function note_start() returns trigger language plpgsql as $$
      begin
        perform set_config('test.pages', public.count_pages()::text, true);
        return null;
      end $$;
      create function note_end() returns trigger language plpgsql as $$
      begin
        insert into public.pages values (public.count_pages() - current_setting('test.pages')::bigint);
        return null;
      end $$;
      create trigger note_start after delete on trunkline.schema_migrations execute function note_start();
      create constraint trigger note_end after update on trunkline.schema_version initially deferred
      for each row execute function note_end()`,
    );
    const session = await openSession(database);
    expect(await previewMigration(session, () => {})).toContain(
      'create index concurrently if not exists messages_limited_idx',
    );
    await migrate(url);
    const { rows } = await pool.query('select count::integer from pages');
    expect(rows[0].count).toBeLessThan(200);
    expect(await listIndexes(database)).toEqual(await listIndexes(fresh));
  });

  it('names an old snapshot, lets sends through, and hands over to another migrator when it is killed', async () => {
    await restore051(url, pool);
    await addBacklog(pool);
    const report = await holdSnapshot(database);
    const first = startMigration(url);
    await first.says(waitsForReport);
    const others = [startMigration(url), startMigration(url)];
    for (const other of others) {
      await other.says(/which is building an index/);
      await other.says(waitsForReport);
    }
    await pool.query(`select trunkline.send_message('backlog', 'meanwhile')`);

    await pool.query(
      'select pg_terminate_backend(pid) from pg_stat_progress_create_index where datname = current_database()',
    );
    await expect(first.done).rejects.toThrow();
    await report.query('commit');
    await Promise.all(others.map(({ done }) => done));
    expect(await listIndexes(database)).toEqual(await listIndexes(fresh));
  });

  it('adopts an index that was built by hand, and replaces an invalid one in a small table', async () => {
    await restore051(url, pool);
    await pool.query(
      `alter table trunkline.messages add column precedence smallint, add column slot smallint;
      create index messages_precedence_idx on trunkline.messages (queue_id, precedence, visible_at)
        with (deduplicate_items = off) where precedence is not null`,
    );
    await expect(
      pool.query(
        'create unique index concurrently messages_limited_idx on trunkline.messages ((1))',
      ),
    ).rejects.toThrow('could not create unique index');
    const identify = `select 'trunkline.messages_precedence_idx'::regclass::oid`;
    const built = await query(url, identify);
    await migrate(url);
    expect(await query(url, identify)).toEqual(built);
    expect(await listIndexes(database)).toEqual(await listIndexes(fresh));
  });
});

describe.skipIf(!prerequisite('PgBouncer', isRunnable(program, '--version')))(
  "A later release's index, behind PgBouncer",
  () => {
    const database = useDatabase();
    beforeAll(async () => {
      await addBacklog(database.pool);
      const name = new URL(database.url).pathname.slice(1);
      await database.pool.query(
        `alter database ${name} set statement_timeout = '900ms'; alter database ${name} set lock_timeout = '100ms'`,
      );
    });
    const bouncer = usePgBouncer(database, 2);

    it("is built past the database's timeouts, which other clients keep", async () => {
      const release = await makeRelease({ version: '99.0.0' }, (files) =>
        files.write(
          '9001_notes.sql',
          `alter table trunkline.messages add column note text;
create index messages_note_idx on trunkline.messages (queue_id, note);
create domain trunkline.note as text;`,
        ),
      );
      const report = await holdSnapshot(database);
      const migration = startMigration(bouncer.url, undefined, { release });
      await migration.says(waitsForReport);
      await report.query('commit');
      await migration.done;

      expect(await query(database.url, `select null::trunkline.note`)).toEqual([[null]]);
      const sessions = [
        await openSession({ ...database, url: bouncer.url }),
        await openSession({ ...database, url: bouncer.url }),
      ];
      for (const session of sessions) {
        await session.query('begin');
        const { rows } = await session.query(
          `select current_setting('statement_timeout') || ' ' || current_setting('lock_timeout') as timeouts`,
        );
        expect(rows).toEqual([{ timeouts: '900ms 100ms' }]);
      }
    });
  },
);
