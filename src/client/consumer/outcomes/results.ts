import type { Message } from '../../requests/message.ts';
import type { MessageCallOptions } from '../source.ts';

/**
 * What came of a call about a message.
 *
 * - `done`: the source did as it was asked.
 * - `dead_lettered`: it moved the message instead, because no retry could follow.
 * - `stale`: the message is no longer the consumer's.
 * - `locked`: another transaction has the message's row, so the source skipped it.
 * - `unsupported`: the source has no such call.
 * - `failed`: the call was refused or given up.
 */
export type Result = 'done' | 'dead_lettered' | 'stale' | 'locked' | 'unsupported' | 'failed';

/** One result for all messages of a call, or whether each was still the consumer's. */
export type Answer = Result | readonly boolean[];

/** What a consumer tells a DatabaseSource beyond the public options. */
export interface OutcomeCallOptions extends MessageCallOptions {
  needsOwnStatement?: boolean;
  /** Present on a retry, because an earlier call may have taken effect. */
  retry?: { sentAtMs: number; hiddenUntilMs: number } | undefined;
}

/** Calls a source, and returns a function that gives the result for each message of the call. */
export async function withResults(
  call: (onLocked: (message: Message) => void) => Promise<Answer>,
): Promise<(message: Message, index: number) => Result> {
  // A subclass of the source may pass on copies of the messages.
  const locked = new Set<string>();
  const answer = await call(({ receiptHandle }) => void locked.add(receiptHandle));
  return ({ receiptHandle }, index) => {
    if (locked.has(receiptHandle)) {
      return 'locked';
    }
    return typeof answer === 'string' ? answer : resultOf(answer[index]);
  };
}

export function resultOf(wasHeld: boolean | undefined): Result {
  return wasHeld === true ? 'done' : 'stale';
}
