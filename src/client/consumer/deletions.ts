import type { Message } from '../message.ts';
import type { Calls } from './calls.ts';
import type { CallOptions, MessageSource } from './source.ts';

/** How many messages one statement deletes at most. */
const batchSize = 500;
/** With two, the database works on one batch while the answer to another is on its way. */
const batchesAtOnce = 2;

export interface Deletion {
  message: Message;
  resolve(isDeleted: boolean): void;
  reject(error: unknown): void;
}

interface DeletionsOptions {
  source: Pick<MessageSource, 'delete'>;
  calls: Calls;
  onError(error: unknown): void;
  /** Called when flushed messages have their result. */
  onSettled(): void;
  onChange(): void;
}

/** Gathers handled messages, until a receive takes them along or they are flushed in calls of their own. */
export class Deletions {
  readonly #options: DeletionsOptions;
  readonly #gathered: Deletion[] = [];
  readonly #queued: Deletion[] = [];
  readonly #running = new Set<readonly Deletion[]>();
  readonly #locked = new Set<readonly Deletion[]>();
  #flushed = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: DeletionsOptions) {
    this.#options = options;
  }

  /** How many messages were flushed and are not deleted yet. */
  get flushed(): number {
    return this.#flushed;
  }

  get isWaitingForLock(): boolean {
    return this.#locked.size > 0;
  }

  /** Resolves to false when the message was no longer the consumer's. */
  delete(message: Message): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#gathered.push({ message, resolve, reject });
      this.#options.onChange();
    });
  }

  /** The caller passes these deletions to `resolve` or `flush`. */
  take(): Deletion[] {
    return this.#gathered.splice(0, batchSize);
  }

  /** Returns the deletions that have no result. */
  resolve(deletions: readonly Deletion[], results: readonly boolean[]): Deletion[] {
    for (const [index, isDeleted] of results.entries()) {
      deletions[index]?.resolve(isDeleted);
    }
    return deletions.slice(results.length);
  }

  /** Flushes what has been gathered, unless a receive takes it in time. */
  flushWithin(delayMs: number): void {
    if (delayMs > 0 && this.#gathered.length > 0) {
      this.#timer ??= setTimeout(() => this.flushWithin(0), delayMs);
    } else {
      clearTimeout(this.#timer);
      this.#timer = undefined;
      this.flush(this.#gathered.splice(0));
    }
  }

  flush(deletions: readonly Deletion[]): void {
    for (const deletion of deletions) {
      this.#queued.push(deletion);
    }
    this.#flushed += deletions.length;
    while (this.#queued.length > 0 && this.#running.size < batchesAtOnce) {
      void this.#run(this.#queued.splice(0, batchSize));
    }
  }

  async #run(batch: readonly Deletion[]): Promise<void> {
    const { source, calls, onError, onSettled, onChange } = this.#options;
    let pending = batch;
    const leavePending = (rest: readonly Deletion[]): void => {
      this.#flushed -= pending.length - rest.length;
      pending = rest;
      onSettled();
      onChange();
    };
    const onPartialResult = (results: ReadonlyMap<Message, boolean>): void => {
      for (const { message, resolve } of pending.filter(({ message }) => results.has(message))) {
        resolve(results.get(message) === true);
      }
      leavePending(pending.filter(({ message }) => !results.has(message)));
    };
    // A batch that waits for a lock makes room, because the next one may not need that lock.
    const onLockWait = (): void => {
      if (this.#running.delete(batch)) {
        this.#locked.add(batch);
        this.flush([]);
        onChange();
      }
    };
    let sent = batch;
    const send = (call: CallOptions): Promise<boolean[]> => {
      sent = pending;
      return source.delete(
        sent.map(({ message }) => message),
        { ...call, onPartialResult },
      );
    };
    this.#running.add(batch);
    try {
      const outcomes = await calls.retry(send, onError, onLockWait);
      for (const [index, { resolve }] of sent.entries()) {
        resolve(outcomes[index] === true);
      }
    } catch (error) {
      for (const { reject } of pending) {
        reject(error);
      }
    }
    this.#running.delete(batch);
    this.#locked.delete(batch);
    leavePending([]);
    this.flush([]);
  }
}
