import { type Client, escapeLiteral } from 'pg';
import type { MigrationPlan } from './migration-plan.ts';

/** The tables that pending migrations mention, the views to replace, and the tables of those views. */
export async function findRelations(client: Client, plan: MigrationPlan): Promise<number[]> {
  const names = [
    ...plan.migrations.flatMap(({ text }) => text.match(/(?<=trunkline\.)\w+/g) ?? []),
    ...plan.changed.flatMap(({ makes }) => makes),
  ];
  const { rows } = await client.query<{ oid: number }>(
    `with relations as (
      select oid, relname, relkind
      from pg_class
      where relnamespace = to_regnamespace('trunkline') and relkind in ('r', 'p', 'v')
    )
    select oid
    from relations
    where relname = any ($1) or oid in (
      select dependency.refobjid
      from relations as view
      join pg_rewrite as rule on rule.ev_class = view.oid
      join pg_depend as dependency on dependency.classid = 'pg_rewrite'::regclass and dependency.objid = rule.oid
      where view.relname = any ($1)
    )
    -- Nearly every call begins with queues, so holding it lets the other tables drain.
    order by relname <> 'queues', relkind`,
    [names],
  );
  return rows.map(({ oid }) => oid);
}

/**
 * Returns an expression for the statement that locks one relation. LOCK TABLE on a view would also lock every system
 * catalog that the view reads, which stops the whole database and needs a superuser. Keeping its owner locks it alone.
 */
function lockStatement(variable: string, option: string): string {
  return `(
    select case relkind
      when 'v' then format('alter view %s owner to %s', ${variable}, relowner::regrole)
      else format('lock table %s ${option}', ${variable})
    end
    from pg_class
    where oid = ${variable}
  )`;
}

/**
 * Takes every lock that the pending migrations need. Callers lock relations in different orders, so waiting for one
 * while holding another could deadlock them. This waits only for the table that was busy last, while holding nothing.
 */
export async function lockRelations(client: Client, plan: MigrationPlan): Promise<void> {
  const relations = await findRelations(client, plan);
  if (relations.length === 0) {
    return;
  }
  await client.query(`
    do $$
    declare
      v_relations constant regclass[] := ${escapeLiteral(`{${relations}}`)};
      v_deadline constant timestamptz := clock_timestamp() + interval '2 seconds';
      v_lock_timeout constant text := current_setting('lock_timeout');
      v_awaited regclass := v_relations[1];
      v_relation regclass;
    begin
      loop
        v_relation := null;
        begin
          execute ${lockStatement('v_awaited', '')};
          perform set_config('lock_timeout', '1ms', true);
          foreach v_relation in array v_relations loop
            execute ${lockStatement('v_relation', 'nowait')};
          end loop;
          perform set_config('lock_timeout', v_lock_timeout, true);
          return;
        exception when lock_not_available then
          if v_relation is null or clock_timestamp() > v_deadline then
            raise;
          end if;
          -- The readers of a view also hold its tables, so waiting for a table drains them too.
          v_awaited := coalesce((select oid from pg_class where oid = v_relation and relkind <> 'v'), v_awaited);
        end;
        perform pg_sleep(random() * 0.01);
      end loop;
    end
    $$`);
}
