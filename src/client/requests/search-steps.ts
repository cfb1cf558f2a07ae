import { call, onlyResult } from '../shared/call.ts';
import type { Executor } from '../shared/executor.ts';
import { type DescribedMessage, toFilterJson } from '../shared/messages/message-search.ts';
import type { SearchMessagesRequest } from './requests.ts';
import { statements } from './statements.ts';

interface Step {
  messages: DescribedMessage[];
  examined: number;
  next_cursor: string | null;
}

/** The matches of a first step that cannot filter by phase. */
const maxUnfiltered = 10;

/**
 * @param jobPhase lets the database skip the jobs in other phases, if the schema and the role allow it. Finding that out
 *   takes a statement, so the first step is a short one without the filter.
 */
export async function* searchInSteps(
  executor: Executor,
  { queueName, filter = {}, newestFirst = false, signal }: SearchMessagesRequest,
  matchesPerStep: number,
  jobPhase?: string,
): AsyncGenerator<Step> {
  let cursor: string | null = null;
  let filtersPhase: boolean | undefined;
  do {
    signal?.throwIfAborted();
    if (jobPhase !== undefined && cursor !== null) {
      filtersPhase ??= onlyResult(await call<boolean>(executor, statements.maySearchJobs, []));
    }
    const limit: number =
      jobPhase !== undefined && cursor === null ? maxUnfiltered : matchesPerStep;
    const values: unknown[] = [queueName, toFilterJson(filter), limit, newestFirst, cursor];
    const steps: Step[] = await (filtersPhase
      ? call<Step>(executor, statements.searchJobs, [...values, jobPhase])
      : call<Step>(executor, statements.searchMessages, values));
    yield* steps;
    cursor = steps[0]?.next_cursor ?? null;
  } while (cursor !== null);
}
