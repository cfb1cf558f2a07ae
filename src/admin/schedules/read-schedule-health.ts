import { sql } from 'kysely';
import type { StatementRunner } from '../../postgres/statements/statement.ts';

export interface ScheduleHealth {
  failing: number;
  /** How long the longest-waiting schedule has been due without an attempt to send it. */
  lagSeconds: number;
  isOverdue: boolean;
}

/** Serves `doctor` and the metrics. Both parts read partial indexes, so pending schedules cost nothing. */
export async function readScheduleHealth(
  database: StatementRunner['typed'],
): Promise<ScheduleHealth> {
  const { rows } = await sql<ScheduleHealth>`
    select
      counted.failing,
      greatest(0, extract(epoch from now() - earliest.next_attempt_at))::float8 as "lagSeconds",
      coalesce(earliest.is_overdue, false) as "isOverdue"
    from (select count(*)::integer as failing from trunkline.schedule_overview where failing_since is not null) as counted
    left join (
      select next_attempt_at, is_overdue
      from trunkline.schedule_overview
      where next_attempt_at is not null
      order by next_attempt_at
      limit 1
    ) as earliest on true`.execute(database);
  return rows[0] as ScheduleHealth;
}
