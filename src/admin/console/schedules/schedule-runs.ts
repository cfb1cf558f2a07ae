import type { Databases } from '../../../engine/routing/databases.ts';
import { followRuns, type Runs } from './follow-runs.ts';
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
    const rows = await statements.run<Runs & { name: string }>(
      `select wanted.name, found.*
      from unnest($2::text[]) as wanted (name)
      cross join lateral (
        select
          queue_name as "queueName",
          last_run_phase as "lastRunPhase",
          failed_run_message_id as "failedRunMessageId",
          (
            select array_remove(earlier_message_ids || previous_message_id || last_message_id, null)::text[]
            from trunkline.schedules
            where account_id = $1 and name = wanted.name
            limit 1
          ) as "messageIds"
        from trunkline.schedule_overview
        where account_id = $1 and schedule_name = wanted.name
        limit 1
      ) as found
      where "lastRunPhase" is not null`,
      [accountId, own.map(({ name }) => name)],
    );
    const byName = new Map(rows.map((row) => [row.name, row]));
    return own.flatMap((schedule) => {
      const runs = byName.get(schedule.name);
      return runs ? [{ schedule, runs }] : [];
    });
  });
  const found = lists.flat();
  const outcomeOf = await followRuns(
    databases,
    accountId,
    found.map(({ runs }) => runs),
  );
  return new Map(
    found.map(({ schedule, runs }): [Listed, LastRun] => {
      const { lastRunPhase, failedRunMessageId } = outcomeOf(runs);
      const lastRunMessageId = runs.messageIds.at(-1) ?? null;
      const hasEarlierFailure = ![null, lastRunMessageId].includes(failedRunMessageId);
      return [schedule, { lastRunPhase, lastRunMessageId, failedRunMessageId, hasEarlierFailure }];
    }),
  );
}
