import { beforeAll, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { temporaryRole } from './temporary-role.ts';

/** When a superuser refreshes a materialized view, only the owner of Trunkline's functions needs no grant. */

const database = useDatabase();
const { pool } = database;

beforeAll(() =>
  pool.query(`
    select trunkline.create_queue('exports'), trunkline.create_queue('payroll');
    select trunkline.send('exports', 'body'), trunkline.send('payroll', 'body')`),
);

const [granted, all] = [['exports'], ['exports', 'payroll']];
const mayPeek = 'function trunkline._may_peek';
const handOver = 'alter materialized view copy owner to OWNER';

// ANALYST owns the materialized view, and may peek at "exports". OWNER owns the function that decides.
it.each([
  ['has no other privilege', 'select', granted],
  ['may read all data', 'grant pg_read_all_data to ANALYST', granted],
  [
    'may grant everything in the schema',
    `grant all on schema trunkline to ANALYST with grant option;
    grant all on all tables in schema trunkline to ANALYST with grant option;
    grant all on all functions in schema trunkline to ANALYST with grant option`,
    granted,
  ],
  [
    'may execute every function, as after a restore without privileges',
    'grant execute on all functions in schema trunkline to public',
    granted,
  ],
  [
    'owns every other function',
    `do $$ declare v_routine regprocedure; begin
      for v_routine in select oid from pg_proc where proname <> '_may_peek' and pronamespace = 'trunkline'::regnamespace loop
        execute format('alter routine %s owner to ANALYST', v_routine);
      end loop;
    end $$`,
    granted,
  ],
  [
    'is a member of the owner without inheriting',
    'alter role ANALYST noinherit; grant OWNER to ANALYST',
    granted,
  ],
  ['inherits from the owner', 'grant OWNER to ANALYST', all],
  ['is the owner, as after a restore without owners', handOver, all],
  [
    'is the owner, and has revoked its own privileges',
    `${handOver}; revoke all on ${mayPeek} from OWNER; grant execute on ${mayPeek} to public`,
    all,
  ],
  ['is a superuser', 'alter role ANALYST superuser', all],
])('fills the view of a role that %s', async (_, setup, expected) => {
  const [analyst, owner] = [await temporaryRole(pool), await temporaryRole(pool)];
  const session = await openSession(database);
  await session.query(`begin;
    select trunkline.grant_queues('${analyst}', 'exports', '{peek}');
    grant usage on schema trunkline to ${owner};
    grant select on all tables in schema trunkline to ${owner};
    grant execute on all functions in schema trunkline to ${owner};
    alter ${mayPeek} owner to ${owner};
    create materialized view copy as select queue_name from trunkline.queue_messages with no data;
    alter materialized view copy owner to ${analyst};
    ${setup.replaceAll('ANALYST', analyst).replaceAll('OWNER', owner)};
    refresh materialized view copy`);
  const { rows } = await session.query('select queue_name from copy order by 1');
  await session.query('rollback');
  expect(rows.map((row) => row.queue_name)).toEqual(expected);
});
