import { call } from '../shared/call.ts';
import type { Executor } from '../shared/executor.ts';
import { type DescribedMessage, toFilterJson } from '../shared/messages/message-search.ts';
import type { SearchMessagesRequest } from './requests.ts';
import { statements } from './statements.ts';

interface Step {
  messages: DescribedMessage[];
  examined: number;
  next_cursor: string | null;
}

/** @param jobPhase the only phase to find, which needs the function `_search_jobs` */
export async function* searchInSteps(
  executor: Executor,
  { queueName, filter = {}, newestFirst = false, signal }: SearchMessagesRequest,
  matchesPerStep: number,
  jobPhase?: string,
): AsyncGenerator<Step> {
  const values = [queueName, toFilterJson(filter), matchesPerStep, newestFirst];
  let cursor: string | null = null;
  do {
    signal?.throwIfAborted();
    const steps: Step[] = await (jobPhase === undefined
      ? call<Step>(executor, statements.searchMessages, [...values, cursor])
      : call<Step>(executor, statements.searchJobs, [...values, cursor, jobPhase]));
    yield* steps;
    cursor = steps[0]?.next_cursor ?? null;
  } while (cursor !== null);
}
