import type { Message } from '../requests/message.ts';

/** A message that has timed out can wait behind a backlog for hours. */
const retentionMs = 86_400_000;
/** Every receive carries the list. */
const maxLength = 100;

/**
 * The deliveries that a consumer lost because its heartbeats failed. The process has outlived them, so they did not
 * crash it. Each is named by its message ID and receive count, because a later attempt elsewhere might.
 */
export class OutageLosses {
  #losses: { name: string; atMs: number }[] = [];

  get names(): string[] {
    this.#losses = this.#losses.filter(({ atMs }) => performance.now() - atMs < retentionMs);
    return this.#losses.map(({ name }) => name);
  }

  add({ messageId, receiveCount }: Message): void {
    const loss = { name: `${messageId}/${receiveCount}`, atMs: performance.now() };
    this.#losses = [...this.#losses, loss].slice(-maxLength);
  }

  /** Forgets the previous delivery of a message, and returns whether it was one of these. */
  take({ messageId, receiveCount }: Message): boolean {
    const { length } = this.#losses;
    this.#losses = this.#losses.filter(({ name }) => name !== `${messageId}/${receiveCount - 1}`);
    return this.#losses.length < length;
  }
}
