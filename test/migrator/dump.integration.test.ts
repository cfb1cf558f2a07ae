import { execFileSync, spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { useDatabase } from '../support/database.ts';

const { pool, url } = useDatabase();

/** Only ASCII can be dumped in every encoding, and Flyway takes `${` for the start of a placeholder. */
function unportableLinesOf(sql: string): string[] {
  return sql.split('\n').filter((line) => /\P{ASCII}|\$\{/u.test(line));
}

it('dumps the schema as ASCII without placeholders', async ({ skip }) => {
  const version = /\d+/.exec(String(spawnSync('pg_dump', ['--version']).stdout))?.[0] ?? 0;
  const { rows } = await pool.query('show server_version');
  skip(Number(version) < Number.parseInt(rows[0].server_version, 10), 'no recent enough pg_dump');
  const dump = execFileSync('pg_dump', ['--schema-only', url], {
    encoding: 'utf8',
    maxBuffer: 2 ** 26,
  });
  expect(dump).toContain('CREATE FUNCTION trunkline.send_message(');
  expect(unportableLinesOf(dump)).toEqual([]);
});

// The embedded PostgreSQL has no pg_dump, so this asks the catalog for the text that pg_dump would print.
it('has no other characters in the definitions of functions and views, or in comments', async () => {
  const { rows } = await pool.query<{ sql: string }>(
    `select pg_get_functiondef(oid) as sql
    from pg_proc where pronamespace = 'trunkline'::regnamespace and prokind <> 'a'
    union all
    select definition from pg_views where schemaname = 'trunkline'
    union all
    select description from pg_description, pg_identify_object(classoid, objoid, objsubid) as object
    where objoid >= 16384 and object.schema = 'trunkline'`,
  );
  expect(rows.length).toBeGreaterThan(1_000);
  expect(rows.flatMap(({ sql }) => unportableLinesOf(sql))).toEqual([]);
});
