import type { Action } from './histories.ts';

/** A message of the model, and all that has been observed of it. Its name is its body. */
export class Job {
  readonly name: string;
  readonly action: Action;
  /** Its FIFO group, or else its name. A transaction locks all jobs that share this. */
  readonly lock: string;
  messageId = '';
  /** Its handler waits for this. */
  pause: Promise<void> | undefined;
  /** Whether a cancel that removed it has committed. */
  isCanceled = false;
  metOutage = false;
  /** How many of its receives committed without their response reaching the consumer. */
  lostReceives = 0;
  wasPostponed = false;
  readonly receiptHandles: string[] = [];
  /** Which of its handler calls succeeded, and when, by a counter that all jobs share. */
  readonly successes: { call: number; at: number }[] = [];
  readonly thrown = new Set<unknown>();
  /** The errors of its `failed` events. */
  readonly failures: unknown[] = [];
  /** The highest receive count that a handler has seen. */
  attempts = 0;
  readonly events: string[] = [];

  constructor(name: string, action: Action, group: string | undefined) {
    this.name = name;
    this.action = action;
    this.lock = group ?? name;
  }

  count(event: string): number {
    return this.events.filter((each) => each === event).length;
  }

  toString(): string {
    return `${this.name} (${this.action}, ${this.lock}): ${this.events.join(', ')}`;
  }
}
