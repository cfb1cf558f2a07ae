import { type MessageFilter, toFilterJson } from '../../core/messages/message-search.ts';
import type { StatementRunner } from '../statements/statement.ts';
import type { QueueId } from './queue-store.ts';

interface SearchOptions {
  /** Continues after the step that returned it. */
  cursor?: string | undefined;
  newestFirst?: boolean | undefined;
  /** Matches per step. */
  limit?: number | undefined;
  /** Ends the search after the current step, without an error. */
  signal?: AbortSignal | undefined;
}

interface SearchStep {
  /** Values of `messages.id`, in order. */
  ids: string[];
  /** Messages read by this step. */
  examined: number;
  /** Null after the last step. */
  cursor: string | null;
}

/** Searches a whole queue. Each step is a short statement, so no snapshot or connection is held in between. */
export async function* searchMessageIds(
  statements: StatementRunner,
  queueId: QueueId,
  filter: MessageFilter,
  { cursor, newestFirst = false, limit = 1_000, signal }: SearchOptions = {},
): AsyncGenerator<SearchStep> {
  let next = cursor;
  while (!signal?.aborted) {
    const steps = await statements.run<SearchStep>(
      `select ids, examined, next_cursor as cursor
      from trunkline._search_messages(trunkline._require_queue($1), $2, $3, $4, $5)`,
      [queueId, toFilterJson(filter), newestFirst, limit, next],
    );
    yield* steps;
    next = steps[0]?.cursor ?? undefined;
    if (next === undefined) {
      return;
    }
  }
}
