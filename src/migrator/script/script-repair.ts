import { firstStampedVersion, type Stamp } from '../installed/schema-stamp.ts';
import { catchUpHistory, initialRowsOf, objectsQuery } from '../restores/schema-repair.ts';
import { quote } from '../sql/embedded-files.ts';
import type { Script } from '../sql/schema-files.ts';
import { eachMigration, isLater, refuse, textArray } from '../sql/script-expressions.ts';

/** The part of the script that compares the bookkeeping with the catalog, and repairs what a schema dump has lost. */

function refuseRepair(reason: string): string {
  return refuse(
    `The schema trunkline needs a repair that this script cannot make: ${reason}. Run \`trunkline migrate\`. Nothing has been changed.`,
  );
}

/** Returns the SQL that restores a table's initial row, for each table in which the last migration has changed it. */
export function initialRowsAfter(applied: readonly Script[]): Record<string, string> {
  const before = initialRowsOf(applied.slice(0, -1)).map(({ sql }) => sql);
  return Object.fromEntries(
    initialRowsOf(applied)
      .filter(({ sql }) => !before.includes(sql))
      // JSON would write a line break with a backslash.
      .map(({ table, sql }) => [table, sql.replace(/\s+/g, ' ')]),
  );
}

/** Sets `v_applied`, and lists the missing history in `v_names` and the SQL for missing rows in `v_repairs`. */
const findLosses = `select coalesce(max(ordinality), 0) into v_applied
  from ${eachMigration}
  where case when object is null then name = any (v_history) else object in (${objectsQuery}) end;
  if exists (
    select
    from ${eachMigration}
    where case
      when name = any (v_history) then ordinality > v_applied
      else ordinality <= v_applied and object not in (${objectsQuery})
    end
  ) then
    ${refuseRepair('its migration history does not match its tables')}
  end if;
  v_names := array(
    select name from ${eachMigration} where ordinality <= v_applied and name <> all (v_history) order by ordinality
  );
  for v_kind, v_text in
    select distinct on (key) key, value
    from ${eachMigration}, jsonb_each_text(fills)
    where ordinality <= v_applied
    order by key, ordinality desc
  loop
    execute concat('select exists (select from ', v_kind, ')') into v_has_row;
    if not v_has_row then
      v_repairs := v_repairs || v_text;
    end if;
  end loop;`;

/**
 * Restores the rows, unless there are queues or topics, which may depend on lost settings. The exception is a schema
 * that `create_queue` has repaired: it has its initial rows and its version, and no record of its files.
 */
const restoreLosses = `v_is_repaired := v_applied > 0
    and (v_names <> '{}' or v_repairs <> '{}' or v_oldest_server is null or v_installed = '[]');
  if v_is_repaired then
    if v_repairs <> '{}' or v_oldest_server is null or v_installed <> '[]' then
      foreach v_text in array array['trunkline.queues', 'trunkline.topics'] loop
        continue when to_regclass(v_text) is null;
        execute concat('select exists (select from ', v_text, ')') into v_has_row;
        if v_has_row then
          ${refuseRepair('it has queues or topics, but has lost its migration history or initial rows')}
        end if;
      end loop;
    end if;
    foreach v_text in array v_repairs loop
      execute v_text;
    end loop;
    perform ${catchUpHistory};
    insert into trunkline.schema_migrations (name, run_on) select unnest(v_names), now();
  end if;`;

/**
 * Repairs a schema without queues and topics, and refuses any other whose bookkeeping disagrees with the catalog.
 *
 * @param startChecksums the stamps of the releases that have every file which the script leaves out
 */
export function checkInstalled(stamp: Stamp, startChecksums: readonly string[]): string {
  const checksum = quote(stamp.checksum);
  return `${findLosses}
  ${restoreLosses}
  v_is_confirmed := v_installed = '[]' or (v_stamp[2] in (${checksum}, v_checksum)) is true;
  if not v_is_confirmed and v_version is not null and not ${isLater(quote(firstStampedVersion), 'v_version')} then
    ${refuseRepair('the comment on trunkline.installed_files does not confirm its rows')}
  end if;
  -- Without a record of the files, the comment tells which are installed, and unknown private functions are obsolete.
  if v_installed = '[]' and v_stamp[2] = ${checksum} then
    v_installed := v_files;
  elsif v_installed = '[]' and v_applied > 0 then
    select coalesce(jsonb_agg(file), '[]') into v_installed
    from jsonb_array_elements(v_files) as file
    where v_stamp[2] = any (${textArray(startChecksums)}) and v_texts -> (file ->> 'name') is null;
    v_installed := v_installed || jsonb_build_object('name', '', 'checksum', '', 'makes', array(
      select proname::text from pg_proc where pronamespace = to_regnamespace('trunkline') and starts_with(proname, '_')
      except
      select unnest(makes) from jsonb_to_recordset(v_files) as file (makes text[])
    ));
  end if;`;
}
