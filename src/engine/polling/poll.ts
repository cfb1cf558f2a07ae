import type { QueuePolls, WaitingPolls } from './waiting-polls.ts';

/** One long poll. It receives through this class, so that a wake is not lost when it comes during a receive. */
export class Poll {
  readonly #waitingPolls: WaitingPolls;
  readonly #polls: QueuePolls;

  constructor(waitingPolls: WaitingPolls, polls: QueuePolls) {
    this.#waitingPolls = waitingPolls;
    this.#polls = polls;
  }

  /**
   * Receives again and again until there are messages, the time is up, the client is gone, or the server closes.
   *
   * @param deadlineMs by performance.now()
   * @returns what the last receive returned
   */
  async until<Item>(
    receive: () => Promise<Item[]>,
    deadlineMs: number,
    signal: AbortSignal,
  ): Promise<Item[]> {
    for (;;) {
      const seenWakes = this.#polls.wakes;
      const received = await this.#receive(receive);
      this.#polls.emptyAtWake = received.length > 0 ? undefined : seenWakes;
      if (received.length > 0) {
        this.#wakeNext();
        return received;
      }
      if (this.#waitingPolls.isClosed || performance.now() >= deadlineMs) {
        return [];
      }
      // A wake during the receive may be about a message that the receive was too early for.
      const mayHaveMessage =
        this.#polls.wakes !== seenWakes || (await this.#wait(deadlineMs, signal, false));
      if (!mayHaveMessage) {
        return [];
      }
    }
  }

  /**
   * Waits without a receive. Returns whether the queue may have a message, or may have changed. Otherwise the time is
   * up, the client is gone, or the server closes.
   */
  async waitFirst(deadlineMs: number, signal: AbortSignal): Promise<boolean> {
    return await this.#wait(deadlineMs, signal, true);
  }

  /** Ends the poll. Called once, however it ended. */
  leave(): void {
    this.#waitingPolls.leave(this.#polls);
  }

  async #wait(deadlineMs: number, signal: AbortSignal, isUnseen: boolean): Promise<boolean> {
    const forMs = deadlineMs - performance.now();
    const isWoken = await this.#waitingPolls.wait(this.#polls, forMs, signal, isUnseen);
    if (isWoken && signal.aborted) {
      // The client of this poll is gone, so another poll should ask.
      this.#wakeNext();
      return false;
    }
    return isWoken;
  }

  async #receive<Item>(receive: () => Promise<Item[]>): Promise<Item[]> {
    try {
      return await receive();
    } catch (error) {
      // Another poll may get what this one did not.
      this.#wakeNext();
      throw error;
    }
  }

  #wakeNext(): void {
    this.#waitingPolls.wake(this.#polls.queueId);
  }
}
