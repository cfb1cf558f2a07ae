import type { Message } from '../../message.ts';
import { abortable } from '../../waits.ts';
import { Semaphore } from '../semaphore.ts';
import { isLockTimeout } from './lock-waits.ts';

/** The lock has already outlasted a full wait, so a half only has to show whether it contains that message. */
const searchTimeoutMs = 100;

/** Keeps a message with an uncommitted cancel from holding up the rest of its statement, or the rest of its pool. */
export class LockedMessages {
  /** Once the locked messages have been found, their retries share one connection. */
  readonly #connection = new Semaphore(1);

  /** Finds the locked messages by halving, and then retries them until the signal aborts. */
  async runLast(
    messages: readonly Message[],
    signal: AbortSignal | undefined,
    run: (part: readonly Message[], lockTimeoutMs?: number) => Promise<void>,
  ): Promise<void> {
    if (signal === undefined) {
      return await run(messages);
    }
    const isLocked = async (work: Promise<void>): Promise<boolean> => {
      try {
        await work;
        return false;
      } catch (error) {
        if (!isLockTimeout(error) || signal.aborted) {
          throw error;
        }
        return true;
      }
    };
    const parts = [messages];
    const locked: (readonly Message[])[] = [];
    for (const part of parts) {
      if (await isLocked(run(part, part === messages ? undefined : searchTimeoutMs))) {
        const halves = halve(part);
        (halves.length > 1 ? parts : locked).push(...halves);
      }
    }
    for (const part of locked) {
      await this.#connection.acquire();
      try {
        signal.throwIfAborted();
        // An ORM ignores the signal, and its statement could hang.
        if (await isLocked(abortable(run(part), signal))) {
          locked.push(part);
        }
      } finally {
        this.#connection.release();
      }
    }
  }
}

/** A FIFO group has one lock, and stays together to keep its order. */
function halve(messages: readonly Message[]): Message[][] {
  const lockOf = (message: Message): string | undefined =>
    message.sequenceNumber === undefined ? message.receiptHandle : message.messageGroupId;
  const locks = [...new Set(messages.map(lockOf))];
  const first = new Set(locks.slice(0, locks.length / 2));
  return [
    messages.filter((message) => first.has(lockOf(message))),
    messages.filter((message) => !first.has(lockOf(message))),
  ].filter((half) => half.length > 0);
}
