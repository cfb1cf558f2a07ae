import type { MessageFilter } from '../../core/messages/message-search.ts';
import type { LocatedQueue } from '../../engine/queue-database.ts';
import { contention } from '../../postgres/contention/contention.ts';
import { retryWhileBusy } from '../../postgres/contention/retries.ts';
import { type Actor, actingFor } from '../../postgres/stores/actor.ts';
import { onQueue } from '../../postgres/stores/named-queue.ts';
import { searchMessageIds } from '../../postgres/stores/search-messages.ts';
import { invalidParameter } from '../../sqs/errors.ts';
import { type Confirmation, findConfirmed } from './confirmation.ts';
import type { MatchRange } from './confirmed-matches.ts';
import type { RepairCounts } from './repair-counts.ts';

interface ReplayRequest {
  filter: MessageFilter;
  cursor: string;
  isDryRun: boolean;
  to?: string | undefined;
  limit: Confirmation | undefined;
}

/**
 * Replays or counts the next matches in the archive. A step sends all of its matches or none,
 * so FIFO groups stay in order and a rejected step can be retried without duplicates.
 */
export async function replayMatches(
  { queue, counts, actor }: { queue: LocatedQueue; counts: RepairCounts; actor?: Actor },
  { filter, cursor, isDryRun, to, limit }: ReplayRequest,
): Promise<{ cursor: string | null; ids: string[]; remaining: MatchRange[] | undefined }> {
  if (to !== undefined) {
    throw invalidParameter(to, 'to', 'Messages are replayed to their own queue.');
  }
  const { statements } = queue.home;
  const { value: step } = await searchMessageIds(statements, queue.id, filter, {
    cursor,
    limit: isDryRun ? 5_000 : 1_000,
  }).next();
  const confirmed = limit && (await findConfirmed(queue, filter, limit, step.ids));
  const chosen: string[] = confirmed ? [...confirmed.taken] : step.ids;
  if (!isDryRun && chosen.length > 0) {
    const [result] = await retryWhileBusy<string[], { sent: number } | undefined>([chosen], {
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
    counts.notFound += chosen.length - result.sent;
  }
  counts.matched += step.ids.length;
  if (chosen.length < step.ids.length) {
    counts.unconfirmed = (counts.unconfirmed ?? 0) + step.ids.length - chosen.length;
  }
  return { cursor: step.cursor, ids: chosen, remaining: confirmed?.remaining };
}
