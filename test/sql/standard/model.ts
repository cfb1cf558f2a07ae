import { GroupPauses } from '../../support/group-pauses.ts';
import { MoveTaskModel } from '../move-tasks/model.ts';

/**
 * What a standard queue has to do, without any database: the messages, as every client sees them, in and out
 * of transactions. Times are in milliseconds.
 */

export interface Settings {
  visibility_timeout_seconds: number;
  delay_seconds: number;
  message_retention_seconds: number;
  /** How often a message is received before it moves to the dead-letter queue. Null: any number of times. */
  max_receive_count: number | null;
  dead_letter_retention_seconds: number;
}

/** What is to be seen of a message that was stored. */
export interface Stored {
  messageId: string;
  body: string;
}

/** A body names its message's group before a colon, so that the group follows it through redrives. */
export function groupOf(body: string): string | null {
  return /^(\w+):/.exec(body)?.[1] ?? null;
}

/** What a receive returns of a message. */
export interface Receipt extends Stored {
  receiptHandle: string;
  receiveCount: number;
  sentAtMs: number;
  firstReceivedAtMs: number;
}

interface State {
  sentAtMs: number;
  visibleAtMs: number;
  receivedAtMs: number | undefined;
  firstReceivedAtMs: number | undefined;
  receiveCount: number;
  /** Of the latest receive: the only one that deletes. */
  receiptHandle: string | undefined;
  /** Moved to the dead-letter queue. */
  isDead: boolean;
}

interface Message {
  id: string;
  body: string;
  /** In the order of the ids in the database. */
  number: number;
  /** Undefined while its send is not committed, and once it is deleted. */
  committed: State | undefined;
  /** Written by a transaction that is still open, which keeps others from the message until it ends. */
  pending: { client: string; state: State | undefined } | undefined;
}

/** A dead letter that may be redriven. */
type Candidate = Pick<Message, 'id' | 'body' | 'number'> & {
  isExpired: boolean;
  isLocked: boolean;
};

const maxInFlightMs = 12 * 3600 * 1000;
const purgeIntervalMs = 60_000;

export class StandardQueueModel {
  nowMs: number;
  isPaused = false;
  readonly groupPauses = new GroupPauses();
  /** Above read committed, a receive leaves exhausted messages to maintenance. */
  defersDeadLetters = false;
  settings: Settings;
  /** In the order they were sent. */
  readonly #messages = new Map<string, Message>();
  /** The message that each receipt handle was given out for. */
  readonly #handles = new Map<string, string>();
  readonly #inTransaction = new Set<string>();
  #moveTask: MoveTaskModel | undefined;
  #lastNumber = 0;
  #hasSkippedGroups = false;
  #purgedAtMs = Number.NEGATIVE_INFINITY;

  constructor(nowMs: number, settings: Settings) {
    this.nowMs = nowMs;
    this.settings = settings;
  }

  get handles(): string[] {
    return [...this.#handles.keys()];
  }

  isInTransaction(client: string): boolean {
    return this.#inTransaction.has(client);
  }

  begin(client: string): void {
    this.#inTransaction.add(client);
  }

  commit(client: string): void {
    this.#end(client, (pending) => pending);
  }

  rollback(client: string): void {
    this.#end(client, (_pending, committed) => committed);
  }

  send(client: string, sent: readonly Stored[], delays: readonly (number | undefined)[]): void {
    for (const [index, { messageId: id, body }] of sent.entries()) {
      this.#lastNumber += 1;
      const number = this.#lastNumber;
      const message: Message = { id, body, number, committed: undefined, pending: undefined };
      this.#messages.set(id, message);
      this.#write(client, message, {
        sentAtMs: this.nowMs,
        visibleAtMs: this.nowMs + (delays[index] ?? this.settings.delay_seconds) * 1000,
        receivedAtMs: undefined,
        firstReceivedAtMs: undefined,
        receiveCount: 0,
        receiptHandle: undefined,
        isDead: false,
      });
    }
  }

  /** How many more messages may be in flight. */
  headroom(client: string, inFlightLimit: number): number {
    return inFlightLimit - this.counts(client).inFlight;
  }

  /**
   * Judges an answer and takes it over: the longest visible messages, and as many as there are and may be.
   * Messages that became visible at the same time may come in any order.
   *
   * @param moved the ids of the messages that the receive has moved to the dead-letter queue
   */
  receive(
    client: string,
    limit: number,
    timeoutSeconds: number | undefined,
    answer: readonly Receipt[],
    moved: readonly string[],
  ): void {
    const { receivable, exhausted } = this.#visible(client);
    const expected = Math.min(limit, receivable.size);
    if (answer.length !== expected) {
      throw new Error(`Received ${answer.length} messages instead of ${expected}.`);
    }
    const timeoutMs = (timeoutSeconds ?? this.settings.visibility_timeout_seconds) * 1000;
    const visibleSince: number[] = [];
    for (const receipt of answer) {
      const { message, state } = receivable.get(receipt.messageId) ?? {};
      if (message === undefined || state === undefined) {
        throw new Error(`Received ${receipt.messageId}, which is hidden, gone, or received twice.`);
      }
      receivable.delete(message.id);
      visibleSince.push(state.visibleAtMs);
      const received: State = {
        sentAtMs: state.sentAtMs,
        visibleAtMs: this.nowMs + timeoutMs,
        receivedAtMs: this.nowMs,
        firstReceivedAtMs: state.firstReceivedAtMs ?? this.nowMs,
        receiveCount: state.receiveCount + 1,
        receiptHandle: receipt.receiptHandle,
        isDead: false,
      };
      for (const name of ['sentAtMs', 'firstReceivedAtMs', 'receiveCount'] as const) {
        if (receipt[name] !== received[name]) {
          throw new Error(`${message.id} has the ${name} ${receipt[name]}, not ${received[name]}.`);
        }
      }
      if (receipt.body !== message.body) {
        throw new Error(`${message.id} has another body.`);
      }
      this.#handles.set(receipt.receiptHandle, message.id);
      this.#write(client, message, received);
    }
    for (const { message, state } of receivable.values()) {
      const isOvertaken = answer.some(
        ({ body }, index) =>
          (visibleSince[index] ?? 0) > state.visibleAtMs &&
          (this.#isOrdered || groupOf(body) === groupOf(message.body)),
      );
      if (isOvertaken) {
        throw new Error('A message was received before one that had been visible longer.');
      }
    }
    const metUntilMs =
      answer.length < limit
        ? Number.POSITIVE_INFINITY
        : Math.max(...(this.#isOrdered ? visibleSince : []));
    if (!this.defersDeadLetters) {
      this.#move(client, exhausted, moved, metUntilMs);
    } else if (moved.length > 0) {
      throw new Error('A receive has moved messages that it should have left to maintenance.');
    }
  }

  /** The background goes on where a receive ended. It stops at the first message that can be received. */
  finishReceive(moved: readonly string[]): void {
    const { receivable, exhausted } = this.#visible('the background');
    const left = [...receivable.values()].map(({ state }) => state.visibleAtMs);
    const metUntilMs = this.#isOrdered || left.length === 0 ? Math.min(...left) : 0;
    this.#move('the background', exhausted, moved, metUntilMs);
  }

  skipGroups(): void {
    this.#hasSkippedGroups = true;
  }

  /** Skipped groups have lanes of their own, which keep the order only within each group. */
  get #isOrdered(): boolean {
    return !this.#hasSkippedGroups;
  }

  /** The receive has met those that were visible before metUntilMs, and may have met others. */
  #move(
    client: string,
    exhausted: Map<string, State>,
    moved: readonly string[],
    metUntilMs: number,
  ): void {
    for (const id of moved) {
      const [message, state] = [this.#messages.get(id), exhausted.get(id)];
      if (message === undefined || state === undefined) {
        throw new Error(`${id} has moved, and should not have.`);
      }
      exhausted.delete(id);
      this.#write(client, message, { ...state, isDead: true, receiptHandle: undefined });
    }
    for (const [id, { visibleAtMs }] of exhausted) {
      if (visibleAtMs < metUntilMs) {
        throw new Error(`${id} should have moved.`);
      }
    }
  }

  /** The ids of the messages in the dead-letter queue. */
  dead(client: string): string[] {
    const dead = [...this.#messages.values()].filter(
      (message) => this.#stored(client, message)?.isDead,
    );
    return dead.map(({ id }) => id).sort();
  }

  /** Whether another client's open transaction would make this one wait for the message of the handle. */
  isLocked(client: string, receiptHandle: string): boolean {
    const pending = this.#messageOf(receiptHandle)?.pending;
    return pending !== undefined && pending.client !== client;
  }

  delete(client: string, receiptHandles: readonly string[]): string[] {
    const deleted = receiptHandles.map((receiptHandle) => {
      const message = this.#messageOf(receiptHandle);
      const isLatest = message && this.#state(client, message)?.receiptHandle === receiptHandle;
      return isLatest ? message : undefined;
    });
    for (const message of deleted) {
      if (message !== undefined) {
        this.#write(client, message, undefined);
      }
    }
    return deleted.map((message) => (message === undefined ? 'missing' : 'deleted'));
  }

  /** Moves a message to the dead-letter queue, and returns the outcome. */
  deadLetter(client: string, receiptHandle: string): string {
    const message = this.#messageOf(receiptHandle);
    const state = message && this.#state(client, message);
    if (!message || state?.receiptHandle !== receiptHandle) {
      return 'missing';
    }
    const isPossible = this.settings.max_receive_count !== null;
    // Without a dead-letter queue the message stays locked until the transaction ends.
    this.#write(client, message, isPossible ? { ...state, isDead: true } : state);
    return isPossible ? 'deleted' : 'no_dead_letter_queue';
  }

  fail(client: string, receiptHandle: string, delaySeconds: number | null): string {
    const held = this.#held(client, receiptHandle);
    if (held === undefined) {
      return 'stale';
    }
    const { message, state } = held;
    const visibleAtMs =
      delaySeconds === null
        ? Math.max(state.visibleAtMs, this.nowMs)
        : this.nowMs + delaySeconds * 1000;
    const { max_receive_count, message_retention_seconds } = this.settings;
    const isTooLate = state.sentAtMs + message_retention_seconds * 1000 <= visibleAtMs;
    const isDead =
      max_receive_count !== null && (state.receiveCount >= max_receive_count || isTooLate);
    this.#write(client, message, { ...state, isDead, visibleAtMs, receiptHandle: undefined });
    return isDead ? 'dead_lettered' : 'retrying';
  }

  release(client: string, receiptHandles: readonly string[], delaySeconds: number): number {
    const held = [...new Set(receiptHandles)].flatMap((handle) => this.#held(client, handle) ?? []);
    for (const { message, state } of held) {
      const wasFirst = state.receiveCount === 1 && state.firstReceivedAtMs === state.receivedAtMs;
      this.#write(client, message, {
        ...state,
        visibleAtMs: this.nowMs + delaySeconds * 1000,
        firstReceivedAtMs: wasFirst && delaySeconds === 0 ? undefined : state.firstReceivedAtMs,
        receiveCount: state.receiveCount - 1,
        receiptHandle: undefined,
      });
    }
    return held.length;
  }

  expedite(client: string, id: string): string {
    const message = this.#messages.get(id);
    const state = message && this.#state(client, message);
    if (!message || !state || this.#isExpired(state)) {
      return 'missing';
    }
    if (state.visibleAtMs <= this.nowMs) {
      return 'visible';
    }
    if (state.receiptHandle !== undefined) {
      return 'in_flight';
    }
    if (message.pending !== undefined && message.pending.client !== client) {
      return 'busy';
    }
    this.#write(client, message, { ...state, visibleAtMs: this.nowMs });
    return 'done';
  }

  #held(client: string, receiptHandle: string): { message: Message; state: State } | undefined {
    const message = this.#messageOf(receiptHandle);
    const state = message && this.#state(client, message);
    return message && state?.receiptHandle === receiptHandle && !this.#isExpired(state)
      ? { message, state }
      : undefined;
  }

  /** False, and nothing happens, when a task is running, or the queue has neither a dead-letter queue nor dead letters. */
  startMoveTask(): boolean {
    const hasDeadLetters = [...this.#messages.values()].some(({ committed }) => committed?.isDead);
    if (this.isMoving || (this.settings.max_receive_count === null && !hasDeadLetters)) {
      return false;
    }
    this.#moveTask = new MoveTaskModel(this.#lastNumber + 1);
    return true;
  }

  get isMoving(): boolean {
    return this.#moveTask?.isDone === false;
  }

  /** A run of the message move task. @param arrived what has come back to the queue, in order */
  runMoveTask(limit: number, arrived: readonly Stored[]): void {
    this.#return(arrived, (letters) => this.#moveTask?.run(letters, limit, this.nowMs) ?? []);
  }

  redrive(ids: readonly string[], arrived: readonly Stored[]): void {
    this.#return(arrived, (letters) =>
      letters.filter(({ id, isExpired, isLocked }) => ids.includes(id) && !isExpired && !isLocked),
    );
  }

  discard(client: string, id: string, takesInFlight: boolean): string {
    const message = this.#messages.get(id);
    const state = message && this.#state(client, message);
    if (!message || !state || this.#isExpired(state)) {
      return 'missing';
    }
    if (!takesInFlight && state.receiptHandle !== undefined && state.visibleAtMs > this.nowMs) {
      return 'in_flight';
    }
    if (message.pending !== undefined && message.pending.client !== client) {
      return 'busy';
    }
    this.#write(client, message, undefined);
    return 'done';
  }

  #return(arrived: readonly Stored[], choose: (letters: Candidate[]) => Candidate[]): void {
    const letters = [...this.#messages.values()].flatMap(({ id, body, number, committed }) =>
      committed?.isDead
        ? [{ id, body, number, isExpired: this.#isExpired(committed), isLocked: false }]
        : [],
    );
    const moving = choose(letters);
    const bodies = [moving, arrived].map((messages) => messages.map(({ body }) => body).join());
    if (bodies[0] !== bodies[1]) {
      throw new Error(`The task has moved ${bodies[1]} instead of ${bodies[0]}.`);
    }
    for (const { id } of moving) {
      this.#messages.delete(id);
    }
    this.send('the task', arrived, []);
  }

  changeVisibility(
    client: string,
    changes: readonly { receiptHandle: string; timeoutSeconds: number }[],
  ): string[] {
    return changes.map(({ receiptHandle, timeoutSeconds }) => {
      const message = this.#messageOf(receiptHandle);
      const state = message && this.#state(client, message);
      if (
        !message ||
        state?.receivedAtMs === undefined ||
        !state.receiptHandle ||
        this.#isExpired(state)
      ) {
        return 'missing';
      }
      const visibleAtMs = this.nowMs + timeoutSeconds * 1000;
      const isTooLong = visibleAtMs - state.receivedAtMs > maxInFlightMs;
      this.#write(client, message, isTooLong ? state : { ...state, visibleAtMs });
      return isTooLong ? 'too_long' : 'changed';
    });
  }

  /** Expired messages count until the reaper has come by. */
  counts(client: string): { visible: number; inFlight: number; delayed: number } {
    const counts = { visible: 0, inFlight: 0, delayed: 0 };
    for (const message of this.#messages.values()) {
      const state = this.#state(client, message);
      if (state !== undefined) {
        const isHidden = state.visibleAtMs > this.nowMs;
        const kind = !isHidden
          ? 'visible'
          : state.receivedAtMs !== undefined
            ? 'inFlight'
            : 'delayed';
        counts[kind] += 1;
      }
    }
    return counts;
  }

  /**
   * A run of the reaper; returns how many messages it removes, passing over those in open transactions.
   *
   * @param isDeadLetterQueueFirst whether it comes to that queue before the other
   */
  expire(limit: number, isDeadLetterQueueFirst: boolean): number {
    let count = 0;
    for (const isDead of [isDeadLetterQueueFirst, !isDeadLetterQueueFirst]) {
      const removed = [...this.#messages.values()]
        .filter(({ committed }) => committed?.isDead === isDead && this.#isExpired(committed))
        .slice(0, limit - count)
        .filter(({ pending }) => pending === undefined);
      for (const { id } of removed) {
        this.#messages.delete(id);
      }
      count += removed.length;
    }
    return count;
  }

  /** False, and nothing happens, when the last purge was too recent. */
  purge(): boolean {
    if (this.#purgedAtMs > this.nowMs - purgeIntervalMs) {
      return false;
    }
    this.#purgedAtMs = this.nowMs;
    for (const message of this.#messages.values()) {
      const isMoving = message.pending?.state?.isDead === true;
      if (!isMoving && !message.committed?.isDead) {
        this.#messages.delete(message.id);
      } else if (!message.committed?.isDead) {
        message.committed = undefined;
      }
    }
    return true;
  }

  /** What a receive may meet: messages that it returns, and those that move instead. */
  #visible(client: string) {
    const receivable = new Map<string, { message: Message; state: State }>();
    const exhausted = new Map<string, State>();
    const { max_receive_count } = this.settings;
    for (const message of this.#messages.values()) {
      const state = this.#state(client, message);
      const isOthers = message.pending !== undefined && message.pending.client !== client;
      if (
        state !== undefined &&
        !isOthers &&
        !this.groupPauses.has(groupOf(message.body), this.nowMs) &&
        state.visibleAtMs <= this.nowMs &&
        !this.#isExpired(state)
      ) {
        if (state.receiveCount >= (max_receive_count ?? Number.POSITIVE_INFINITY)) {
          exhausted.set(message.id, state);
        } else {
          receivable.set(message.id, { message, state });
        }
      }
    }
    return { receivable, exhausted };
  }

  #isExpired({ isDead, sentAtMs }: State): boolean {
    const { message_retention_seconds, dead_letter_retention_seconds } = this.settings;
    const seconds = isDead ? dead_letter_retention_seconds : message_retention_seconds;
    return sentAtMs <= this.nowMs - seconds * 1000;
  }

  #messageOf(receiptHandle: string): Message | undefined {
    return this.#messages.get(this.#handles.get(receiptHandle) ?? '');
  }

  /** Undefined: not in the queue, for this client. */
  #state(client: string, message: Message): State | undefined {
    const state = this.#stored(client, message);
    return state?.isDead ? undefined : state;
  }

  #stored(client: string, { committed, pending }: Message): State | undefined {
    return pending?.client === client ? pending.state : committed;
  }

  #write(client: string, message: Message, state: State | undefined): void {
    message.pending = { client, state };
    if (!this.#inTransaction.has(client)) {
      this.commit(client);
    }
  }

  #end(
    client: string,
    outcome: (pending: State | undefined, committed: State | undefined) => State | undefined,
  ): void {
    this.#inTransaction.delete(client);
    for (const message of this.#messages.values()) {
      if (message.pending?.client === client) {
        message.committed = outcome(message.pending.state, message.committed);
        message.pending = undefined;
        if (message.committed === undefined) {
          this.#messages.delete(message.id);
        }
      }
    }
  }
}
