import type { Pool } from 'pg';
import type { Schedule } from '../../client/index.ts';

export interface Lateness {
  isOverdue?: boolean;
  skippedRuns?: number;
  lastSkippedAt?: Date | null;
}

/** Adds the columns of `schedule_overview` that `list_schedules` lacks. */
export async function withLateness(
  pool: Pool,
  accountId: string,
  schedules: readonly Schedule[],
): Promise<(Schedule & Lateness)[]> {
  const { rows } = await pool.query<Lateness & { name: string }>(
    `select schedule_name as name, is_overdue as "isOverdue", skipped_runs::float8 as "skippedRuns",
      last_skipped_at as "lastSkippedAt"
    from trunkline.schedule_overview
    where account_id = $1 and schedule_name = any ($2)`,
    [accountId, schedules.map(({ scheduleName }) => scheduleName)],
  );
  const byName = new Map(rows.map(({ name, ...lateness }) => [name, lateness]));
  return schedules.map((schedule) => ({ ...schedule, ...byName.get(schedule.scheduleName) }));
}
