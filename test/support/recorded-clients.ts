import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { expect } from 'vitest';
import { findFaults } from '../sql/fifo/history-checker.ts';
import { deadLetterHistory, likelyHistory, type Recording } from './likely-history.ts';
import { type Failure, RepeatableCalls } from './repeatable-calls.ts';
import { seededRandom } from './seed.ts';

export interface RecordedClientsOptions {
  /** Of the queue. */
  name: string;
  /** Of the servers. Each call uses any of them. */
  urls(): readonly string[];
  timeoutSeconds: number;
  senders?: number;
  receivers?: number;
  /** The name of the dead-letter queue, if there is one. Every tenth message ends there. */
  deadLetterQueue?: string;
}

interface Received {
  messageId: string;
  receiptHandle: string;
  body: string;
  /** Until when the message is hidden at least. */
  hiddenUntilMs: number;
}

const groups = 12;
/** In a busy machine, and with the ends of all visibility timeouts. */
const patience = { timeout: 60_000, interval: 20 };

/** Lets clients use their queues until the work is done, and then until the queues are empty. */
export async function whileUsed(
  all: readonly RecordedClients[],
  work: () => Promise<void>,
): Promise<void> {
  const running = Promise.all(all.map((clients) => clients.start()));
  const untilEmpty = async () => {
    await work();
    for (const clients of all) {
      clients.stopSending();
    }
    const left = () => all.flatMap((clients) => (clients.isSending ? ['sending'] : clients.left()));
    await expect.poll(left, patience).toEqual([]);
  };
  try {
    await Promise.race([untilEmpty(), running]);
  } finally {
    for (const clients of all) {
      clients.stopSending();
      clients.stop();
    }
  }
  await running;
}

/** Clients of a queue, and what they did and were answered. They repeat calls that fail, as SDKs do. */
export class RecordedClients {
  readonly #calls: RepeatableCalls;
  readonly #deadLetters: RecordedClients | undefined;
  readonly #options: RecordedClientsOptions;
  readonly #recording: Recording;
  /** When each sender began with its present message. */
  readonly #sendingSinceMs = new Map<number, number>();
  /** Messages that somebody has deleted, or tried to. */
  readonly #done = new Set<string>();
  #areSendersDone = false;
  #isOver = false;

  constructor(options: RecordedClientsOptions) {
    const { deadLetterQueue, ...others } = options;
    this.#options = options;
    this.#deadLetters =
      deadLetterQueue === undefined
        ? undefined
        : new RecordedClients({ ...others, name: deadLetterQueue, senders: 0, receivers: 2 });
    this.#calls = new RepeatableCalls(options.name, options.urls);
    const isFifo = options.name.endsWith('.fifo');
    this.#recording = { isFifo, sends: [], receives: [], deletions: [], changes: [] };
  }

  /** Calls that were answered with 503. */
  get refusals(): Failure[] {
    return [...this.#calls.refusals, ...(this.#deadLetters?.refusals ?? [])];
  }

  get unanswered(): Failure[] {
    return [...this.#calls.unanswered, ...(this.#deadLetters?.unanswered ?? [])];
  }

  /** Resolves when so many more messages were sent and so many deleted. */
  async progress(count: number): Promise<void> {
    const counts = () => Math.min(this.#recording.sends.length - sent, this.#done.size - done);
    const [sent, done] = [this.#recording.sends.length, this.#done.size];
    await expect.poll(counts, patience).toBeGreaterThanOrEqual(count);
  }

  /** Resolves when the clients have ended, and rejects when one gets an answer that nothing explains. */
  async start(): Promise<void> {
    const { senders = 6, receivers = 6 } = this.#options;
    await Promise.all([
      ...Array.from({ length: senders }, (_, number) => this.#send(number)),
      ...Array.from({ length: receivers }, (_, number) => this.#receive(number)),
      this.#deadLetters?.start(),
    ]);
  }

  get isSending(): boolean {
    return this.#sendingSinceMs.size > 0;
  }

  stopSending(): void {
    this.#areSendersDone = true;
  }

  stop(): void {
    this.#isOver = true;
    this.#deadLetters?.stop();
  }

  /** What went against the guarantees of the queue, and of its dead-letter queue. */
  findFaults(): string[] {
    const dead = this.#deadLetters;
    if (dead === undefined) {
      return findFaults(likelyHistory(this.#recording));
    }
    return [
      ...findFaults(likelyHistory(this.#recording, dead.#recording)),
      ...findFaults(deadLetterHistory(dead.#recording, this.#recording)),
    ];
  }

  /** Returns a line for each recorded call, in the order in which they began. */
  history(): string[] {
    const { sends, receives, deletions, changes } = this.#recording;
    return Object.entries({ sends, receives, deletions, changes })
      .flatMap(([kind, calls]) => calls.map((call) => ({ kind, ...call })))
      .sort((a, b) => a.startMs - b.startMs)
      .map((call) => inspect(call, { breakLength: Infinity, compact: true, depth: 3 }));
  }

  /** Returns the ids of the messages that nobody has tried to delete. */
  left(): string[] {
    const { sends } = this.#recording;
    const dead = this.#deadLetters ?? this;
    return sends.flatMap(({ messageId }) =>
      this.#done.has(messageId) || dead.#done.has(messageId) ? [] : [messageId],
    );
  }

  async #send(sender: number): Promise<void> {
    const { isFifo, sends } = this.#recording;
    const random = seededRandom(`sender ${sender}`);
    for (let number = 1; !this.#areSendersDone; number += 1) {
      const body = `${sender}-${number}`;
      const group = `${Math.floor(random() * groups)}`;
      const input = {
        MessageBody: body,
        ...(isFifo && { MessageGroupId: group, MessageDeduplicationId: body }),
      };
      const startMs = performance.now();
      this.#sendingSinceMs.set(sender, startMs);
      const first = await this.#calls.try('SendMessage', input);
      let answer = first;
      while (answer === undefined && !this.#isOver) {
        answer = await this.#calls.try('SendMessage', input);
      }
      this.#sendingSinceMs.delete(sender);
      if (answer === undefined) {
        return;
      }
      this.#calls.requireDone('SendMessage', answer);
      sends.push({
        startMs,
        endMs: performance.now(),
        group,
        deduplicationId: body,
        messageId: String(answer.output['MessageId']),
        sequence: BigInt(String(answer.output['SequenceNumber'] ?? 0)),
        isCommitted: true,
        isRepeated: first === undefined,
      });
      await sleep(sends.length - this.#done.size > 300 ? 100 : random() * 20);
    }
  }

  async #receive(receiver: number): Promise<void> {
    const { timeoutSeconds } = this.#options;
    const random = seededRandom(`receiver ${receiver}`);
    while (!this.#isOver) {
      const startMs = performance.now();
      const answer = await this.#calls.try('ReceiveMessage', {
        MaxNumberOfMessages: 5,
        VisibilityTimeout: timeoutSeconds,
        WaitTimeSeconds: 1,
        AttributeNames: ['All'],
      });
      if (answer === undefined) {
        continue;
      }
      this.#calls.requireDone('ReceiveMessage', answer);
      const { Messages = [] } = answer.output as {
        Messages?: {
          MessageId: string;
          ReceiptHandle: string;
          Body: string;
          Attributes: Record<string, string>;
        }[];
      };
      const timeoutMs = timeoutSeconds * 1_000;
      this.#recording.receives.push({
        startMs,
        endMs: performance.now(),
        timeoutMs,
        messages: Messages.map(({ MessageId, ReceiptHandle, Attributes }) => ({
          messageId: MessageId,
          receiptHandle: ReceiptHandle,
          group: Attributes['MessageGroupId'] ?? '',
          sequence: BigInt(Attributes['SequenceNumber'] ?? 0),
        })),
        bodies: Messages.map(({ Body }) => Body),
      });
      // Some are still in flight when the queue has moved.
      await sleep(random() < 0.1 ? 1_500 : random() * 30);
      const isReleased = random() < 0.1;
      for (const { MessageId, ReceiptHandle, Body } of isReleased ? Messages.reverse() : Messages) {
        const message = {
          messageId: MessageId,
          receiptHandle: ReceiptHandle,
          body: Body,
          hiddenUntilMs: startMs + timeoutMs,
        };
        const isPoison = this.#deadLetters !== undefined && Body.endsWith('7');
        await (isReleased || isPoison ? this.#release(message) : this.#delete(message));
      }
    }
  }

  async #release({ messageId, receiptHandle, hiddenUntilMs }: Received): Promise<void> {
    const startMs = performance.now();
    const input = { ReceiptHandle: receiptHandle, VisibilityTimeout: 0 };
    const answer = await this.#calls.try('ChangeMessageVisibility', input);
    const endMs = performance.now();
    const isInTime = endMs < hiddenUntilMs;
    if (answer !== undefined && isInTime) {
      this.#calls.requireDone('ChangeMessageVisibility', answer);
    }
    this.#recording.changes.push({
      ...{ startMs, endMs, receiptHandle, messageId },
      timeoutMs: 0,
      outcome: 'changed',
      isCertain: answer !== undefined && isInTime,
    });
  }

  async #delete({ messageId, receiptHandle, hiddenUntilMs }: Received): Promise<void> {
    const startMs = performance.now();
    const first = await this.#calls.try('DeleteMessage', { ReceiptHandle: receiptHandle });
    let answer = first;
    while (answer === undefined && !this.#isOver) {
      answer = await this.#calls.try('DeleteMessage', { ReceiptHandle: receiptHandle });
    }
    const endMs = performance.now();
    const isInTime = endMs < hiddenUntilMs;
    if (first !== undefined && isInTime) {
      this.#calls.requireDone('DeleteMessage', first);
    }
    if (first?.status === 400) {
      // The timeout was over, and the message comes again.
      return;
    }
    const isDone = answer?.status === 200;
    this.#recording.deletions.push({
      ...{ receiptHandle, messageId },
      // A standard queue lets a consumer delete later, too.
      startMs: this.#recording.isFifo ? startMs : Math.min(startMs, hiddenUntilMs),
      endMs: isDone ? endMs : Number.POSITIVE_INFINITY,
      outcome: 'deleted',
      isCertain: isDone && isInTime,
    });
    this.#done.add(messageId);
  }
}
