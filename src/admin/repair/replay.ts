import type { MessageFilter } from '../../core/messages/message-search.ts';
import type { LocatedQueue } from '../../engine/queue-database.ts';
import { contention } from '../../postgres/contention/contention.ts';
import { retryWhileBusy } from '../../postgres/contention/retries.ts';
import { type Actor, actingFor } from '../../postgres/stores/actor.ts';
import { onQueue } from '../../postgres/stores/named-queue.ts';
import { searchMessageIds } from '../../postgres/stores/search-messages.ts';
import { invalidParameter } from '../../sqs/errors.ts';
import type { RepairCounts } from './repair-counts.ts';

interface ReplayRequest {
  filter: MessageFilter;
  cursor: string;
  isDryRun: boolean;
  to?: string | undefined;
}

/**
 * Replays or counts the next matches in the archive, and returns the next cursor. A step sends all of its matches or
 * none, so FIFO groups stay in order and a rejected step can be retried without duplicates.
 */
export async function replayMatches(
  { queue, counts, actor }: { queue: LocatedQueue; counts: RepairCounts; actor?: Actor },
  { filter, cursor, isDryRun, to }: ReplayRequest,
): Promise<string | null> {
  if (to !== undefined) {
    throw invalidParameter(to, 'to', 'Messages are replayed to their own queue.');
  }
  const { statements } = queue.home;
  const limit = isDryRun ? 5_000 : 1_000;
  const { value: step } = await searchMessageIds(statements, queue.id, filter, {
    cursor,
    limit,
  }).next();
  if (!isDryRun && step.ids.length > 0) {
    const [result] = await retryWhileBusy<string[], { sent: number } | undefined>([step.ids], {
      lock: contention.messageGroup,
      busy: undefined,
      run: ([ids]) =>
        statements.run(
          ...actingFor(
            actor,
            ...onQueue(
              queue,
              `select (select count(*)::integer from trunkline._replay_entries(trunkline._require_home_queue($1), $2)) as sent
          from trunkline._limit_lock_waits(250)`,
              [ids],
            ),
          ),
        ),
    });
    if (result === undefined) {
      throw contention.messageGroup.error();
    }
    counts.done += result.sent;
    counts.notFound += step.ids.length - result.sent;
  }
  counts.matched += step.ids.length;
  return step.cursor;
}
