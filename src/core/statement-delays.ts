import { call } from './call.ts';
import { sqlStateOf } from './errors/database-error.ts';
import type { Executor } from './executor.ts';

/**
 * Why statements get no response from a database that is up. A commit that waits for `replication` keeps its locks and
 * its backend until the standby returns, even if its client disconnects. A `receive` is slow or waits for a lock.
 */
export type Delay = 'replication' | 'receive';

/** Only the login role can see what its other sessions wait for, so this undoes SET ROLE for the statement. */
const statement = `
select to_json(case when wait_event = 'SyncRep' then 'replication' else 'receive' end)::text as result
from pg_catalog.pg_stat_activity
where (select set_config('role', 'none', true)) is not null
  and (query_start < statement_timestamp() - $1::text::interval or wait_event_type = 'Lock')
  and (
    wait_event = 'SyncRep'
    or state = 'active'
      and datname = current_database()
      and query ~ 'trunkline[.](receive_message|_receive_messages_for_consumer)|call trunkline[.]_run_read_committed'
  )
order by wait_event = 'SyncRep' desc nulls last
limit 1`;

/** Returns what holds up a statement that is older than `ageMs`, if there is one. */
export async function findDelay(executor: Executor, ageMs: number): Promise<Delay | undefined> {
  try {
    const [delay] = await call<Delay>(executor, statement, [`${Math.floor(ageMs)} ms`]);
    return delay;
  } catch (error) {
    // Some installations revoke access to pg_stat_activity.
    if (sqlStateOf(error) === '42501') {
      return undefined;
    }
    throw error;
  }
}
