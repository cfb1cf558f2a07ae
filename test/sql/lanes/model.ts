import { expect } from 'vitest';

/** What a standard queue with priorities and a limit per group may do. Times are in milliseconds. */

export interface Message {
  body: string;
  group: string | null;
  level: number;
  sentAt: number;
  visibleAt: number;
  /** A replaced message may keep this earlier place in line. */
  placeFrom?: number | undefined;
  receives: number;
  key?: string | undefined;
  /** It stays after the timeout, until the message is failed or released. */
  handle?: string | undefined;
  /** The limit was set or lowered after its receive. */
  isExempt?: boolean;
  isGivenBack?: boolean;
  isDead?: boolean;
}

export class Transaction {
  /** Undefined stands for a deleted message. */
  readonly writes = new Map<string, Message | undefined>();
  /** The group of each slot that it may keep from others until it ends. */
  readonly groups: (string | null)[] = [];
}

export const maxReceiveCount = 3;
const starvationMs = 10_000;

export class Model {
  now: number;
  limit: number | null;
  maxInFlight: number | null = null;
  retentionSeconds = 259_200;
  isPaused = false;
  /** Preferred messages then overtake others of level 0. */
  hasNoisyGroups = false;
  readonly open = new Set<Transaction>();
  readonly #committed = new Map<string, Message | undefined>();

  constructor(now: number, limit: number | null) {
    this.now = now;
    this.limit = limit;
  }

  /** Returns the messages of both queues as they would be if these transactions committed. */
  view(...transactions: (Transaction | undefined)[]): Message[] {
    const writes = transactions.flatMap((each) => [...(each?.writes ?? [])]);
    return [...new Map([...this.#committed, ...writes]).values()].filter((each) => !!each);
  }

  queued(...transactions: (Transaction | undefined)[]): Message[] {
    return this.view(...transactions).filter((each) => !each.isDead);
  }

  write(by: Transaction | undefined, message: Message, changes: Partial<Message> | null = {}) {
    (by?.writes ?? this.#committed).set(
      message.body,
      changes ? { ...message, ...changes } : undefined,
    );
    // A redelivery may take another slot, while its lock keeps others from the one that has lapsed.
    for (const handle of [message.handle, changes?.handle]) {
      if (handle) {
        by?.groups.push(message.group);
      }
    }
  }

  end(transaction: Transaction, isCommitted: boolean) {
    this.open.delete(transaction);
    for (const [body, message] of isCommitted ? transaction.writes : []) {
      this.#committed.set(body, message);
    }
  }

  /** Changes or removes every version of the queue's messages, committed or not. */
  changeAll(changes: Partial<Message> | null) {
    for (const versions of [this.#committed, ...[...this.open].map(({ writes }) => writes)]) {
      for (const [body, message] of versions) {
        if (message && !message.isDead) {
          versions.set(body, changes ? { ...message, ...changes } : undefined);
        }
      }
    }
  }

  setLimit(limit: number | null) {
    if (limit !== null && limit < (this.limit ?? Infinity)) {
      this.changeAll({ isExempt: true });
    }
    this.limit = limit;
  }

  isHeld = (message: Message) => message.handle !== undefined && message.visibleAt > this.now;
  isExpired = (message: Message) => message.sentAt <= this.now - this.retentionSeconds * 1000;
  isExhausted = (message: Message) => message.receives >= maxReceiveCount;

  isLocked(message: Message, by?: Transaction): boolean {
    return this.#others(by).some(({ writes }) => writes.has(message.body));
  }

  /** No group may exceed its limit, whichever of the open transactions commit. */
  checkLimit() {
    const outcomes = [...this.open].reduce<Transaction[][]>(
      (all, each) => all.flatMap((outcome) => [outcome, [...outcome, each]]),
      [[]],
    );
    for (const outcome of outcomes) {
      const held = this.queued(...outcome).filter((each) => this.isHeld(each) && !each.isExempt);
      for (const group of new Set(held.map((each) => each.group))) {
        const count = held.filter((each) => each.group === group).length;
        expect(count, `held of ${group}`).toBeLessThanOrEqual(this.#limitOf(group));
      }
    }
  }

  /** Checks a receive before its effects are written, and returns its messages. */
  checkReceive(by: Transaction | undefined, wanted: number, bodies: string[]): Message[] {
    const due = this.#due(by);
    const received = [...new Set(bodies)].map(
      (body) =>
        due.find((each) => each.body === body) ?? expect.unreachable(`${body} is not receivable`),
    );
    expect(received.length).toBe(bodies.length);
    expect(received.length).toBeLessThanOrEqual(Math.min(wanted, this.#queueRoom(by).most));

    const left = due.filter((each) => !received.includes(each));
    const groups = new Set(
      [...new Set(left.map((each) => each.group))].filter(
        (group) =>
          this.#sureRoom(group, by) > received.filter((each) => each.group === group).length,
      ),
    );
    if (received.length < Math.min(wanted, this.#queueRoom(by).least)) {
      expect(left.filter((each) => groups.has(each.group)).slice(0, 3), 'stranded').toEqual([]);
    }

    const overtakes = received.flatMap((message) => {
      const passed = left.find(
        (each) =>
          (each.group === message.group || groups.has(each.group)) && this.#precedes(each, message),
      );
      return passed ? [{ message, passed }] : [];
    });
    const starved = overtakes.findIndex(
      ({ message }) => (message.placeFrom ?? message.visibleAt) <= this.now - starvationMs,
    );
    expect(
      overtakes.filter((_, index) => index !== starved),
      `out of order at ${this.now} with limit ${this.limit}`,
    ).toEqual([]);
    return received;
  }

  /** Returns whether a long poll must wake, or undefined if it may. */
  isDue(): boolean | undefined {
    const room = this.#queueRoom(undefined);
    if (room.least > 0 && this.#due(undefined).some((each) => this.#sureRoom(each.group) > 0)) {
      return true;
    }
    const queued = this.queued();
    const held = queued.filter((each) => this.isHeld(each) && !each.isExempt);
    const mayBeDue = queued.some(
      (message) =>
        message.visibleAt <= this.now &&
        (this.isExhausted(message) ||
          held.filter((each) => each.group === message.group).length <
            this.#limitOf(message.group)),
    );
    return mayBeDue && !this.isPaused ? undefined : false;
  }

  #others(by: Transaction | undefined): Transaction[] {
    return [...this.open].filter((each) => each !== by);
  }

  #limitOf(group: string | null): number {
    return (group === null ? null : this.limit) ?? Infinity;
  }

  #due(by: Transaction | undefined): Message[] {
    return this.queued(by).filter(
      (each) =>
        !this.isPaused &&
        each.visibleAt <= this.now &&
        !this.isExpired(each) &&
        !this.isExhausted(each) &&
        !this.isLocked(each, by),
    );
  }

  #sureRoom(group: string | null, by?: Transaction): number {
    const taken = [
      ...this.queued(by)
        .filter(this.isHeld)
        .map((each) => each.group),
      ...this.#others(by).flatMap((each) => each.groups),
    ];
    return this.#limitOf(group) - taken.filter((each) => each === group).length;
  }

  /** The model of the queue's own limits has the exact rules for open transactions. */
  #queueRoom(by: Transaction | undefined): { least: number; most: number } {
    if (this.maxInFlight === null) {
      return { least: Infinity, most: Infinity };
    }
    const held = this.queued(by).filter(this.isHeld);
    const counted = held.filter((each) => !this.isExpired(each) && !this.isLocked(each, by));
    return {
      least: this.open.size > 0 ? 0 : this.maxInFlight - held.length,
      most: Math.max(this.maxInFlight - counted.length, 0),
    };
  }

  #precedes(first: Message, second: Message): boolean {
    if (first.level !== second.level) {
      return first.level > second.level;
    }
    return (
      !second.isGivenBack &&
      !(this.hasNoisyGroups && second.level === 0) &&
      (this.limit === null || first.group === second.group) &&
      first.visibleAt < (second.placeFrom ?? second.visibleAt)
    );
  }
}
