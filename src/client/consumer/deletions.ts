import { setImmediate } from 'node:timers/promises';
import type { Message } from '../message.ts';
import type { MessageSource } from './source.ts';

/** How many messages one statement deletes at most. */
const batchSize = 500;
/** With two, the database works on one batch while the answer to another is on its way. */
const batchesAtOnce = 2;

interface Waiting {
  message: Message;
  resolve(isDeleted: boolean): void;
  reject(error: unknown): void;
}

/**
 * Deletes handled messages, those that end at the same time together: while two batches are under way, the next one
 * gathers. Otherwise a message is deleted at once.
 */
export class Deletions {
  readonly #source: Pick<MessageSource, 'delete'>;
  readonly #waiting: Waiting[] = [];
  #running = 0;

  constructor(source: Pick<MessageSource, 'delete'>) {
    this.#source = source;
  }

  /** Resolves to false when the message was no longer the consumer's. */
  delete(message: Message): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ message, resolve, reject });
      if (this.#running < batchesAtOnce) {
        this.#running += 1;
        void this.#run();
      }
    });
  }

  async #run(): Promise<void> {
    // Handlers that end in one turn of the event loop have their messages deleted together.
    await setImmediate();
    while (this.#waiting.length > 0) {
      const batch = this.#waiting.splice(0, batchSize);
      try {
        const outcomes = await this.#source.delete(batch.map(({ message }) => message));
        for (const [index, { resolve }] of batch.entries()) {
          resolve(outcomes[index] === true);
        }
      } catch (error) {
        for (const { reject } of batch) {
          reject(error);
        }
      }
    }
    this.#running -= 1;
  }
}
