import type { Client } from 'pg';
import type { MigrationPlan } from '../migration-plan.ts';
import { quote } from '../sql/embedded-files.ts';
import type { Script } from '../sql/schema-files.ts';

export function namesIn({ text }: Script): string[] {
  return [...new Set(text.match(/(?<=trunkline\.)\w+/g))];
}

/** Returns an expression for the tables and views with these names, and the tables of those views. */
export function relationsNamed(names: string): string {
  return `array(
      with relations as (
        select oid, relname, relkind
        from pg_class
        where relnamespace = to_regnamespace('trunkline') and relkind in ('r', 'p', 'v')
      )
      select oid
      from relations
      where relname = any (${names}) or oid in (
        select dependency.refobjid
        from relations as view
        join pg_rewrite as rule on rule.ev_class = view.oid
        join pg_depend as dependency on dependency.classid = 'pg_rewrite'::regclass and dependency.objid = rule.oid
        where view.relname = any (${names})
      )
      -- The file of this function creates a trigger.
      or relname = 'count_deltas' and '_ring_bell' = any (${names})
      -- Nearly every call begins with queues, so holding it lets the other tables drain.
      order by relname <> 'queues', relkind
    )`;
}

/** The tables that pending migrations mention, the views to replace, and the tables of those views. */
export async function findRelations(client: Client, plan: MigrationPlan): Promise<number[]> {
  const { rows } = await client.query<{ oids: number[] }>(
    `select ${relationsNamed('$1')} as oids`,
    [[...plan.migrations.flatMap(namesIn), ...plan.changed.flatMap(({ makes }) => makes)]],
  );
  return rows[0]?.oids ?? [];
}

/**
 * Returns an expression for the statement that locks one relation. LOCK TABLE on a view would also lock every system
 * catalog that the view reads, which stops the whole database and needs a superuser. Keeping its owner locks it alone.
 */
function lockStatement(variable: string, option: string): string {
  return `(
    select case relkind
      when 'v' then concat('alter view ', ${variable}, ' owner to ', relowner::regrole)
      else concat('lock table ', ${variable}, ' ${option}')
    end
    from pg_class
    where oid = ${variable}
  )`;
}

/**
 * Returns a PL/pgSQL block that locks relations. Callers lock them in different orders, so waiting for one while
 * holding another could deadlock them. This waits only for the table that was busy last, while holding nothing.
 */
export function lockRelationsBlock(relations: string): string {
  return `declare
      v_relations constant regclass[] := ${relations};
      v_deadline constant timestamptz := clock_timestamp() + interval '2 seconds';
      v_lock_timeout constant text := current_setting('lock_timeout');
      v_awaited regclass := v_relations[1];
      v_relation regclass;
    begin
      while v_awaited is not null loop
        v_relation := null;
        begin
          execute ${lockStatement('v_awaited', '')};
          perform set_config('lock_timeout', '1ms', true);
          foreach v_relation in array v_relations loop
            execute ${lockStatement('v_relation', 'nowait')};
          end loop;
          perform set_config('lock_timeout', v_lock_timeout, true);
          exit;
        exception when lock_not_available then
          if v_relation is null or clock_timestamp() > v_deadline then
            raise;
          end if;
          -- The readers of a view also hold its tables, so waiting for a table drains them too.
          v_awaited := coalesce((select oid from pg_class where oid = v_relation and relkind <> 'v'), v_awaited);
        end;
        perform pg_sleep(random() * 0.01);
      end loop;
    end;`;
}

/** Takes every lock that the pending migrations need. */
export async function lockRelations(client: Client, plan: MigrationPlan): Promise<void> {
  const relations = await findRelations(client, plan);
  await client.query(`do $$ ${lockRelationsBlock(quote(`{${relations}}`))} $$`);
}
