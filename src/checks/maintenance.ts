import type { CheckedDatabase, Finding } from './finding.ts';

/** With this many count deltas waiting, the database is clearly in use. */
const manyDeltas = 1_000;

interface Status {
  ageSeconds: number | null;
  runBy: 'server' | 'sql' | null;
  isOverdue: boolean;
  recentError: string | null;
  deltas: number;
  hasMessages: boolean;
  /** Servers of 0.1.0 do maintenance without recording it. */
  wasFoldedRecently: boolean;
}

export async function checkMaintenance({ pool }: CheckedDatabase): Promise<Finding[]> {
  const { rows } = await pool.query<Status>(
    `select
      extract(epoch from clock_timestamp() - last_run_at)::integer as "ageSeconds",
      last_run_by as "runBy",
      is_overdue as "isOverdue",
      case when last_error_at > now() - interval '5 minutes' then last_error end as "recentError",
      (select count(*)::integer from (select from trunkline.count_deltas limit $1) as delta) as deltas,
      exists (select from trunkline.messages) as "hasMessages",
      last_run_at is null and exists (
        select from trunkline.commit_horizon where horizon_at > now() - interval '5 minutes'
      ) as "wasFoldedRecently"
    from trunkline.maintenance_status`,
    [manyDeltas],
  );
  return rows.map((status) => ({ about: 'maintenance', ...assess(status) }));
}

function assess(status: Status): Omit<Finding, 'about'> {
  const { ageSeconds, runBy, isOverdue, recentError, deltas, hasMessages } = status;
  const lastRun =
    ageSeconds === null
      ? 'It has never run.'
      : `It last ran ${ageSeconds} s ago, ${runBy === 'server' ? 'in a server' : 'from the library or SQL'}.`;
  if (recentError !== null) {
    return { level: 'problem', text: `${lastRun} It failed to ${recentError}` };
  }
  if (status.wasFoldedRecently) {
    return { level: 'ok', text: 'A server of an earlier version ran it in the last five minutes.' };
  }
  if (!isOverdue) {
    return { level: 'ok', text: lastRun };
  }
  if (deltas === 0 && !hasMessages) {
    return { level: 'ok', text: `${lastRun} There are no messages to maintain.` };
  }
  return {
    level: deltas >= manyDeltas ? 'problem' : 'notice',
    text: `${lastRun} Without it, expired messages are never removed and calls slow down. Run a server or a database Consumer, or schedule this every minute: call trunkline.run_maintenance();`,
  };
}
