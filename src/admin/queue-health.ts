import { sql } from 'kysely';
import { duration } from './duration.ts';
import type { Outcomes } from './outcomes.ts';

/** Selects the outcomes of the last hour for a row of `queue_backlog`. */
export const lastHourOutcomes = sql<Outcomes>`(
  select json_build_object(
    'sent', sent, 'deleted', deleted, 'failed', failed,
    'deadLettered', dead_lettered, 'expired', expired, 'discarded', discarded
  )
  from trunkline.queues as queue, trunkline._recent_outcomes(queue, now() - interval '1 hour')
  where queue.account_id = queue_backlog.account_id and queue.name = queue_backlog.queue_name
)`;

/** @param held messages in flight that are not retrying, whose consumers may only be slow */
export function describeUnattended(seconds: number, held: number): string {
  const fact = `no receive for ${duration(seconds)} although messages are ready`;
  return held > 0 ? `${fact}, so its consumers are all busy or have stopped` : fact;
}
