import type { MessageFilter } from '../../core/messages/message-search.ts';
import type { LocatedQueue } from '../../engine/queue-database.ts';
import { type MatchRange, takeConfirmed } from './confirmed-matches.ts';

export interface Confirmation {
  ranges: MatchRange[];
  /** When the count began, by the clock of the queue's database. */
  countedAtMs: number | undefined;
}

export const findChanged =
  'select id from trunkline._changed_messages(trunkline._require_home_queue($1), $2, $3, $4) as id';

/** Runs {@link takeConfirmed} on the present matches, after asking which of them have changed since the count. */
export async function findConfirmed(
  { id, home }: LocatedQueue,
  { state }: MessageFilter,
  { ranges, countedAtMs }: Confirmation,
  ids: readonly string[],
): Promise<ReturnType<typeof takeConfirmed>> {
  const changed = await home.statements.run<{ id: string }>(findChanged, [
    id,
    state,
    ids,
    countedAtMs,
  ]);
  return takeConfirmed(ranges, ids, new Set(changed.map((row) => row.id)));
}
