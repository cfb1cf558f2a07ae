import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { QueryResult } from 'pg';
import { beforeAll, expect, it } from 'vitest';
import { useDatabase } from '../support/database.ts';

/** Checks the SQL that deploy/citus generates against today's functions. test/citus has the tests with Citus. */

const worker = useDatabase();
const coordinator = useDatabase({ isMigrated: false });

function read(file: string): string {
  return readFileSync(resolve(import.meta.dirname, '../../deploy/citus', file), 'utf8');
}

const standIns = `
  create schema if not exists trunkline_workers;
  create function trunkline_workers.require_worker() returns int return 0;
  create function public.create_distributed_function(regprocedure, text, colocate_with text, force_delegation boolean)
    returns int return 0;`;

let generated = '';
beforeAll(async () => {
  const results = (await worker.pool.query(read('coordinator.sql'))) as unknown as QueryResult[];
  generated = results.flatMap(({ rows }) => rows.flatMap(Object.values)).join('\n');
});

const withoutCitus = it.skipIf(process.env.TEST_EXTENSION === 'citus');

withoutCitus('gives a coordinator the functions of queues, which show their writes', async () => {
  await coordinator.pool.query(`${standIns} ${generated}`);
  const list = (writes: string): string => `select distinct proname, ${writes} as writes
    from pg_proc
    where pronamespace = 'trunkline'::regnamespace and proargnames[1] = 'queue_name' and proname !~ '^_'
      and proargtypes[0] = 'text'::regtype
    order by proname`;
  const { rows } = await coordinator.pool.query(list(`prosrc ~ 'show_write'`));
  expect(rows).toEqual((await worker.pool.query(list(`provolatile = 'v'`))).rows);
  expect(rows).toContainEqual({ proname: 'send_message', writes: true });
});

withoutCitus('gives workers a function that reaches each of them', async () => {
  // Citus sends workers only the statements that run with propagation on.
  const propagated = generated.replace(
    /set citus\.enable_ddl_propagation = off;.*?(?=set citus\.enable_ddl_propagation = on;|$)/gs,
    '',
  );
  await worker.pool.query(`${standIns} ${propagated}`);
  const { rows } = await worker.pool.query(`
    select format('select from trunkline_workers.%I(''missing'', %s'''')', proname, (
      select string_agg(
        format('null::%s, ', replace(replace(type::regtype::text, 'anycompatiblearray', 'text[]'), 'anycompatible', 'text')),
        '' order by number
      )
      from unnest(proargtypes[1:pronargs - 2]) with ordinality as argument (type, number)
    )) as call
    from pg_proc
    where pronamespace = 'trunkline_workers'::regnamespace and proname <> 'require_worker'`);
  expect(rows.length).toBeGreaterThan(25);
  for (const { call } of rows) {
    // Any error must be the function's own, such as that the queue does not exist.
    const code = await worker.pool.query(call).then(
      () => 'none',
      (error: { code: string }) => error.code,
    );
    expect(code, call).toMatch(/^(none|TQ...)$/);
  }
});

withoutCitus('refuses a coordinator that has tables of its own', async () => {
  await expect(worker.pool.query(read('cluster.sql'))).rejects.toThrow('would hide their queues');
});

withoutCitus("finds a queue's twin on another worker", async () => {
  const definition = /^create [ \w]+ trunkline_workers\.refuse_twin.*?^\$\$;/ms;
  await worker.pool.query(`create schema if not exists trunkline_workers;
    ${definition.exec(read('cluster.sql'))}
    set local allow_system_table_mods = on;
    create table pg_catalog.pg_dist_shard_placement (shardid int, nodename text, nodeport int);
    create function pg_catalog.get_shard_id_for_distribution_column(regclass, text) returns int return 0;
    create function pg_catalog.run_command_on_workers(
      text, out nodename text, out nodeport int, out success boolean, out result text
    ) language plpgsql as $$ begin nodename := 'other'; nodeport := 1; success := true; execute $1 into result; end $$;
    create table trunkline_workers.queue_names ();
    select trunkline.create_queue('taken')`);
  const check = (...values: string[]) =>
    worker.pool.query('select trunkline_workers.refuse_twin($1, $2)', values);
  await check('free', '');
  await check('taken', '111111111111');
  await expect(check('taken', '')).rejects.toMatchObject({ code: 'TQ009' });
});
