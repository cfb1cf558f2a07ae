import type { ClientBase, Pool } from 'pg';
import { hasCitus } from '../../postgres/connections/citus-nodes.ts';
import { lockRelationsBlock } from '../locks/relation-locks.ts';
import { quote } from '../sql/embedded-files.ts';
import { ddlPropagation } from './citus-settings.ts';

/**
 * Makes Trunkline's writes commit atomically with those on other nodes of Citus, as show_write_to_citus.sql explains.
 * The script shares this SQL. PL/pgSQL plans a statement only when it gets there, so Citus's catalogs may be missing.
 */

const isWorker = '(select groupid <> 0 from pg_dist_local_group)';
const isRegistered = 'exists (select from pg_dist_node where groupid = 0)';
const hasWorkers = 'exists (select from pg_dist_node where groupid <> 0)';
const hasCopiedFunctions = `exists (
      select
      from pg_dist_object
      join pg_proc on classid = 'pg_proc'::regclass and objid = pg_proc.oid
      where pronamespace = 'trunkline'::regnamespace
    )`;

/** Whether Citus manages the table that the trigger deletes from on this node. A cluster's worker gets it as it joins. */
const hasEmptyTable = `exists (
      select
      from pg_dist_partition
      join pg_class on pg_class.oid = logicalrelid
      where case when ${isWorker}
        then relnamespace = to_regnamespace('trunkline_workers') and relname = 'on_workers'
          or relnamespace = to_regnamespace('trunkline_citus') and relname = 'homes'
        else relnamespace = to_regnamespace('trunkline_citus') and relname = 'on_coordinator'
      end
    )`;

/** The table queues comes first, for the same reason as in `relationsNamed`. */
const tablesWithoutTrigger = `array(
      select oid
      from pg_class
      where relnamespace = 'trunkline'::regnamespace and relkind in ('r', 'p') and not exists (
        select from pg_trigger where tgrelid = pg_class.oid and tgname = 'show_write_to_citus' and tgenabled in ('O', 'A')
      )
      order by relname <> 'queues'
    )`;

const ownsStableClock = `exists (
        select from pg_proc
        where pronamespace = 'trunkline'::regnamespace and proname = '_clock' and provolatile = 's'
          and pg_has_role(proowner, 'usage')
      )`;

const risk =
  "A crash during a commit can keep a transaction's rows on another Citus node and lose its sends and deletes.";

/** An expression for the risk and its remedy, which is null if writes are atomic. */
const warning = `case
      when ${hasEmptyTable} and ${tablesWithoutTrigger} = '{}' then null
      when ${isWorker} then ${quote(`${risk} This node is a worker. Use the coordinator instead, or run \`trunkline migrate --cluster\` there.`)}
      when not ${isRegistered} then ${quote(`${risk} Call citus_set_coordinator_host, and then run \`trunkline migrate\`.`)}
      else ${quote(`${risk} Run \`trunkline migrate\` as the schema's owner, with the privilege to create the schema trunkline_citus.`)}
    end`;

/** What is known about a database that has Citus. */
export interface CitusState {
  /** Null if writes are atomic. */
  warning: string | null;
  hasWorkers: boolean;
  /** Whether Citus has copied Trunkline's functions to the workers, as it does during a restore. */
  hasCopiedFunctions: boolean;
}

/** Returns undefined for a database without Citus. The schema must be installed. */
export async function readCitusState(
  connection: ClientBase | Pool,
): Promise<CitusState | undefined> {
  if ((await connection.query(`select where ${hasCitus}`)).rows.length === 0) {
    return undefined;
  }
  const { rows } = await connection.query<CitusState>(
    `select ${warning} as warning, ${hasWorkers} as "hasWorkers", ${hasCopiedFunctions} as "hasCopiedFunctions"`,
  );
  return rows[0];
}

/**
 * Returns a PL/pgSQL block that adds the empty table and the triggers, as far as the role may. It needs `citusSettings`.
 * It adds neither on an unregistered coordinator, which Citus would register as localhost and close to remote workers.
 * The block also makes the views volatile, as clock.sql explains.
 *
 * @param onChange a statement to run if something was added
 */
export function protectWritesBlock(onChange = 'null'): string {
  return `declare
    v_owner regrole;
    v_tables regclass[];
    v_table regclass;
  begin
    if ${hasCitus} then
      v_owner := (select relowner from pg_class where oid = 'trunkline.queues'::regclass);
      -- The database may have gained Citus since clock.sql was installed.
      if ${ownsStableClock} then
        alter function trunkline._clock volatile;
        ${onChange};
      end if;
      if pg_has_role(v_owner, 'usage') and ${isRegistered} and not ${isWorker} and not ${hasEmptyTable} then
        if to_regnamespace('trunkline_citus') is null and has_database_privilege(current_database(), 'create') then
          execute concat('create schema trunkline_citus authorization ', v_owner);
        end if;
        if to_regnamespace('trunkline_citus') is not null then
          -- If the table is published, even a delete of no rows needs a primary key.
          create table if not exists trunkline_citus.on_coordinator (key integer primary key);
          execute concat('alter table trunkline_citus.on_coordinator owner to ', v_owner);
          perform set_config('${ddlPropagation}', 'on', true);
          perform citus_add_local_table_to_metadata('trunkline_citus.on_coordinator');
          perform set_config('${ddlPropagation}', 'off', true);
          ${onChange};
        end if;
      end if;
      if pg_has_role(v_owner, 'usage') and ${hasEmptyTable} then
        v_tables := ${tablesWithoutTrigger};
        ${lockRelationsBlock('v_tables')}
        foreach v_table in array v_tables loop
          execute concat(
            'create or replace trigger show_write_to_citus before insert or update or delete on ', v_table,
            ' when (pg_catalog.current_setting(''trunkline.citus_has_seen_write'', true) is distinct from ''on'')',
            ' execute function trunkline._show_write_to_citus()'
          );
          ${onChange};
        end loop;
        if 'trunkline.count_deltas'::regclass = any (v_tables) then
          create or replace trigger lock_until_citus_commit after insert on trunkline.count_deltas
          for each row when (new.removed = 0) execute function trunkline._lock_until_citus_commit();
        end if;
        if 'trunkline.messages'::regclass = any (v_tables) then
          create or replace trigger wait_for_citus_commit after update of receive_count on trunkline.messages
          for each row when (new.receive_count > old.receive_count) execute function trunkline._wait_for_citus_commit();
        end if;
      end if;
      if ${hasWorkers} and (${warning}) is not null then
        raise warning using message = ${warning};
      end if;
    end if;
  end;`;
}
