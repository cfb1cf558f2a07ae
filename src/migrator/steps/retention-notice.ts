import { compareVersions } from 'compare-versions';
import type { ClientBase } from 'pg';
import type { MigrationPlan } from '../migration-plan.ts';
import { quote } from '../sql/embedded-files.ts';
import { isLater, message } from '../sql/script-expressions.ts';

/**
 * Before 2.0.0, every queue got a retention of four days by default. Nothing tells who chose it, so an upgrade only lists
 * the queues that have it.
 */

const firstLongDefault = '2.0.0';
const maxListed = 20;
const keepsFourDays = 'message_retention_seconds = 345600 and forwards_to is null';

/** Returns the part of a message that raises the retention of a queue, whose name is in SQL. */
function raise(name: string): string {
  return `trunkline.set_queue_attributes(${name}, '{"MessageRetentionPeriod": {{longest}}}')`;
}

/** The notice, or null if no queue keeps four days. It needs the upgraded schema. */
const notice = `(
      select concat_ws(
        chr(10),
        ${message('These queues still delete messages after four days. New queues keep them for {{longest / 86400}} days, unless the SQS API creates them. To raise a retention, run its statement in the database {{current_database()}}. Raising can revive expired messages that are still stored.')},
        string_agg(statement, chr(10) order by position) filter (where position <= ${maxListed}),
        case when count(*) > ${maxListed} then ${message(`There are {{count(*) - ${maxListed}}} more. This statement raises all {{count(*)}}:`)} || chr(10) || ${message(`select name, set_config('trunkline.account_id', account_id, true), ${raise('name')} from trunkline.queues where ${keepsFourDays};`)} end
      )
      from (
        select longest, row_number() over (order by queue.account_id, queue.name) as position, case
          when queue.account_id = settings.account_id then raising
          else ${message('begin; set local trunkline.account_id = {{quote_literal(queue.account_id)}}; {{raising}} commit;')}
        end as statement
        from trunkline.queues as queue, trunkline.settings,
          unnest(array[case when retention_limit_seconds < 1209600 then retention_limit_seconds else 315360000 end]) as longest,
          ${message(`select ${raise('{{quote_literal(queue.name)}}')};`)} as raising
        where ${keepsFourDays} and longest > 345600
      ) as found
      group by longest
    )`;

function hasLongDefault(version: string): boolean {
  return compareVersions(version, firstLongDefault) >= 0;
}

/** Returns the script's statements that give the notice. `v_version` is the version before the upgrade. */
export function fourDayQueuesBlock(version: string): string {
  return hasLongDefault(version)
    ? `if ${isLater(quote(firstLongDefault), `coalesce(v_version, '0')`)} then
      v_text := ${notice};
      if v_text is not null then
        raise warning using message = v_text;
      end if;
    end if;`
    : '';
}

/** Gives the notice after a plan has been applied. A replica's queues are raised on its publisher. */
export async function listFourDayQueues(
  client: ClientBase,
  { installedVersion = '0', stamp, isFirstInstallation, replication }: MigrationPlan,
  log: (message: string) => void,
): Promise<void> {
  const isCrossing = !hasLongDefault(installedVersion) && hasLongDefault(stamp.version);
  if (isCrossing && !isFirstInstallation && !replication.isReplica) {
    const { rows } = await client.query<{ text: string | null }>(`select ${notice} as text`);
    if (rows[0]?.text) {
      log(`Warning: ${rows[0].text}`);
    }
  }
}
