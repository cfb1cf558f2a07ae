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

export async function* searchInSteps(
  executor: Executor,
  { queueName, filter = {}, newestFirst = false, signal }: SearchMessagesRequest,
  matchesPerStep: number,
): AsyncGenerator<Step> {
  const values = [queueName, toFilterJson(filter), matchesPerStep, newestFirst];
  let cursor: string | null = null;
  do {
    signal?.throwIfAborted();
    const steps: Step[] = await call(executor, statements.searchMessages, [...values, cursor]);
    yield* steps;
    cursor = steps[0]?.next_cursor ?? null;
  } while (cursor !== null);
}
