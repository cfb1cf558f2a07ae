import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { Client } from 'pg';

const createRoles = ['trunkline_app', 'trunkline_report']
  .map(
    (name) => `do $$ begin
      if to_regrole('${name}') is null then create role ${name}; end if;
    exception when duplicate_object or unique_violation then null;
    end $$;`,
  )
  .join('');

const shiftTimestamps = `do $$
declare
  v_age constant interval := (select now() - max(recorded_at) from public.recorded);
  v_column record;
begin
  for v_column in
    select relname, attname
    from pg_class join pg_attribute on attrelid = pg_class.oid
    where relnamespace = 'trunkline'::regnamespace and relkind = 'r' and relname <> 'queues'
      and atttypid = 'timestamptz'::regtype
  loop
    execute format('update trunkline.%I set %2$I = %2$I + $1', v_column.relname, v_column.attname) using v_age;
  end loop;
end $$`;

/** Restores what record.ts wrote, as if it had been written just now. */
export async function restoreFormat1(url: string, owner = 'none'): Promise<void> {
  const client = new Client(url);
  await client.connect();
  try {
    await client.query(createRoles);
    await client.query(`set role ${owner}; set timezone = 'UTC'`);
    await client.query(
      gunzipSync(readFileSync(new URL('dump.sql.gz', import.meta.url))).toString(),
    );
    await client.query(shiftTimestamps);
  } finally {
    await client.end();
  }
}
