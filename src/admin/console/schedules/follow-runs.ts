import type { Databases } from '../../../engine/routing/databases.ts';
import type { Schedule } from './schedule-shapes.ts';

type Outcome = Pick<Schedule, 'lastRunPhase' | 'failedRunMessageId'>;

export interface Runs extends Outcome {
  queueName: string;
  /** From the oldest to the newest. */
  messageIds: string[];
}

interface FoundRun {
  messageId: string;
  phase: Schedule['lastRunPhase'];
  hasFailed: boolean;
  isForwarding: boolean;
}

/** `_trace_message` would scan the queue for an ID that another database has issued, so this reads only locations. */
export const findRuns = `select
    run.message_id as "messageId",
    phase,
    phase = 'dead_lettered' or trunkline._report_failed_run($1, place.name, array[run.message_id]) is not null
      as "hasFailed",
    place.forwards_to is not null as "isForwarding"
  from unnest($2::text[], $3::uuid[]) as run (queue_name, message_id)
  cross join lateral trunkline._possible_locations(run.message_id) as location
  join trunkline.queues as place on place.account_id = $1 and place.name = coalesce(location.queue_name, run.queue_name)
  cross join lateral trunkline._look_for_message(place, run.message_id, location.id, location.id, now()) as traced
  cross join lateral trunkline._traced_phase(traced, run.queue_name) as phase
  where run.queue_name = any (traced.earlier_sources || array[traced.dead_letter_source, traced.queue_name])
  order by location.id`;

/**
 * `schedule_overview` sees only its own database, but a schedule's queue or dead-letter queue can be in another one.
 * This looks in all of them, and returns a function that gives the outcome of each schedule by the view's rules.
 */
export async function followRuns(
  databases: Databases,
  accountId: string,
  schedules: readonly Runs[],
): Promise<(schedule: Runs) => Outcome> {
  if (databases.all.length === 1 || schedules.length === 0) {
    return (schedule) => schedule;
  }
  const lists = await databases.queryAll(({ statements }) =>
    statements.run<FoundRun>(findRuns, [
      accountId,
      schedules.flatMap(({ queueName, messageIds }) => messageIds.map(() => queueName)),
      schedules.flatMap(({ messageIds }) => messageIds),
    ]),
  );
  // The newest copy of a message comes last and wins. During a transfer, the forwarding queue has the older one.
  const found = new Map(
    lists
      .flat()
      .sort((a, b) => Number(b.isForwarding) - Number(a.isForwarding))
      .map((run) => [run.messageId, run]),
  );
  const isComplete = lists.length === databases.all.length;
  return ({ messageIds, lastRunPhase, failedRunMessageId }) => {
    const runs = messageIds.map((id) => found.get(id));
    const last = runs.at(-1);
    if (last === undefined) {
      const mayBeElsewhere = lastRunPhase === 'unknown' && !isComplete;
      return { lastRunPhase: mayBeElsewhere ? null : lastRunPhase, failedRunMessageId };
    }
    // Without an archive, a success leaves no trace.
    const decisive = runs.findLast((run) => !run || run.phase === 'done' || run.hasFailed);
    return {
      lastRunPhase: last.phase,
      failedRunMessageId: decisive?.hasFailed ? decisive.messageId : null,
    };
  };
}
