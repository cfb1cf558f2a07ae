import { call } from '../../call.ts';
import type { Executor } from '../../executor.ts';
import type { Message } from '../../message.ts';
import { statements } from '../../statements.ts';
import type { CallOptions, MessageCallOptions } from '../source.ts';
import { briefLockTimeoutMs, isLockTimeout, type LockWaitOptions } from './lock-waits.ts';
import { unlessUnavailable } from './unavailable.ts';

/** No queue allows this visibility timeout, so a heartbeat that asks for it reports locks and changes nothing. */
const refusedSeconds = 2 ** 31 - 1;
/** One cancel can lock many messages, so for this long after finding a lock, statements check before they wait. */
const recentMs = 1_000;

type ExecutorFor = (options: CallOptions | undefined, waits?: LockWaitOptions) => Executor;

/** Finds the messages of a queue that other transactions have locked, and keeps them out of statements. */
export class MessageLocks {
  readonly #queueName: string;
  readonly #executorFor: ExecutorFor;
  #foundAtMs = Number.NEGATIVE_INFINITY;

  constructor(queueName: string, executorFor: ExecutorFor) {
    this.#queueName = queueName;
    this.#executorFor = executorFor;
  }

  /** A FIFO group has one lock, so its messages are found together. */
  async find(messages: readonly Message[], options?: CallOptions): Promise<Message[]> {
    const outcomes = await unlessUnavailable(
      call<string>(this.#executorFor(options), statements.extendForConsumer, [
        this.#queueName,
        messages.map(({ receiptHandle }) => receiptHandle).join(),
        messages.map(() => refusedSeconds).join(),
      ]),
    );
    const locked = messages.filter((_, index) => outcomes?.[index] === 'busy');
    if (locked.length > 0) {
      this.#foundAtMs = performance.now();
    }
    return locked;
  }

  /**
   * Runs a statement without the locked messages, if the caller has passed `onLocked`. Returns undefined if that leaves
   * none. It waits for any other lock, such as that on a table.
   */
  async skip<Result>(
    messages: readonly Message[],
    options: MessageCallOptions | undefined,
    run: (executor: Executor, unlocked: readonly Message[]) => Promise<Result>,
  ): Promise<Result | undefined> {
    if (options?.onLocked === undefined) {
      return await run(this.#executorFor(options), messages);
    }
    for (let hasWaited = false; ; hasWaited = true) {
      const isLikely = hasWaited || performance.now() - this.#foundAtMs < recentMs;
      const locked = new Set(isLikely ? await this.find(messages, options) : []);
      const unlocked = messages.filter((message) => !locked.has(message));
      const executor = this.#executorFor(options, {
        mayWait: () => false,
        lockTimeoutMs: hasWaited ? undefined : briefLockTimeoutMs,
      });
      try {
        const result = unlocked.length > 0 ? await run(executor, unlocked) : undefined;
        for (const message of locked) {
          options.onLocked(message);
        }
        return result;
      } catch (error) {
        if (!isLockTimeout(error) || options.signal.aborted) {
          throw error;
        }
      }
    }
  }
}
