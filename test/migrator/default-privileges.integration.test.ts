import { expect, it } from 'vitest';
import { migrate } from '../../src/migrator/migrate.ts';
import { useDatabase } from '../support/database.ts';

const { url, pool } = useDatabase({ isMigrated: false });

it("opens only its clock to the public, even if the owner's default privileges open everything", async () => {
  for (const kind of ['schemas', 'tables', 'functions']) {
    await pool.query(`alter default privileges grant all on ${kind} to public`);
  }
  await migrate(url);
  const { rows } = await pool.query(
    `select 'trunkline' as name where has_schema_privilege('public', 'trunkline', 'usage, create')
    union all
    select relname from pg_class
    where relnamespace = 'trunkline'::regnamespace and relkind in ('r', 'p', 'v')
      and has_table_privilege('public', oid, 'select, insert, update, delete, truncate, references, trigger')
    union all
    select proname from pg_proc
    where pronamespace = 'trunkline'::regnamespace and has_function_privilege('public', oid, 'execute')`,
  );
  expect(rows).toEqual([{ name: '_clock' }]);
});
