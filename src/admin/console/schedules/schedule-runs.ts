import type { Databases } from '../../../engine/routing/databases.ts';
import type { Schedule } from './schedule-shapes.ts';

export type LastRun = Pick<
  Schedule,
  'lastRunPhase' | 'lastRunMessageId' | 'hasEarlierFailure' | 'failedRunMessageId'
>;

export const noLastRun: LastRun = {
  lastRunPhase: null,
  lastRunMessageId: null,
  hasEarlierFailure: false,
  failedRunMessageId: null,
};

/** Each schedule takes several index lookups, so this is for the rows of one page. */
export async function readLastRuns<
  Listed extends Pick<Schedule, 'name' | 'database' | 'lastRunMessageId'>,
>(
  databases: Databases,
  accountId: string,
  schedules: readonly Listed[],
): Promise<Map<Listed, LastRun>> {
  const lists = await databases.queryAll(async ({ name: home, statements }) => {
    const own = schedules.filter(
      ({ database, lastRunMessageId }) => (database ?? home) === home && lastRunMessageId !== null,
    );
    if (own.length === 0) {
      return [];
    }
    const rows = await statements.run<Omit<LastRun, 'hasEarlierFailure'> & { name: string }>(
      `select name, found.*
      from unnest($2::text[]) as name
      cross join lateral (
        select
          last_run_phase as "lastRunPhase",
          last_run_message_id as "lastRunMessageId",
          failed_run_message_id as "failedRunMessageId"
        from trunkline.schedule_overview
        where account_id = $1 and schedule_name = name
        limit 1
      ) as found`,
      [accountId, own.map(({ name }) => name)],
    );
    const runs = new Map(
      rows.map(({ name, ...run }): [string, LastRun] => [
        name,
        {
          ...run,
          hasEarlierFailure: ![null, run.lastRunMessageId].includes(run.failedRunMessageId),
        },
      ]),
    );
    return own.map((schedule): [Listed, LastRun] => [
      schedule,
      runs.get(schedule.name) ?? noLastRun,
    ]);
  });
  return new Map(lists.flat());
}
