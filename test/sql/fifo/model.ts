import { createHash } from 'node:crypto';
import { GroupPauses } from '../../support/group-pauses.ts';
import { MoveTaskModel } from '../move-tasks/model.ts';

/**
 * What a FIFO queue has to do, without any database. One party, Ann, may have a transaction open in which
 * she has sent messages; all else is committed at once. Times are in milliseconds.
 */

export interface ModelSettings {
  visibility_timeout_seconds: number;
  delay_seconds: number;
  message_retention_seconds: number;
  content_based_deduplication: boolean;
  deduplication_scope: 'queue' | 'messageGroup';
  /** How often a message is received before it moves to the dead-letter queue. Null: any number of times. */
  max_receive_count: number | null;
  dead_letter_retention_seconds: number;
}

export interface Entry {
  group: string;
  deduplicationId: string | null;
  body: string;
}

export interface Answered {
  messageId: string;
  sequence: bigint;
  outcome: string | null;
}

/** What a receive returns of a message. */
export interface Receipt {
  messageId: string;
  receiptHandle: string;
  group: string;
  sequence: bigint;
  receiveCount: number;
}

/** A message that a task has moved back to the queue. */
export interface Arrived {
  messageId: string;
  sequence: bigint;
  body: string;
}

interface Message {
  id: string;
  sequence: bigint;
  group: string;
  body: string;
  sentAtMs: number;
  visibleAtMs: number;
  receivedAtMs: number;
  /** Stays true when a release takes the receive count back to zero. */
  wasReceived: boolean;
  wasExpedited?: boolean;
  receiveCount: number;
  /** Of the latest receive: the only one that works. */
  receiptHandle: string | undefined;
}

/** A message in the dead-letter queue. */
interface DeadLetter {
  id: string;
  group: string;
  body: string;
  /** In the order in which they came. */
  number: number;
  movedAtMs: number;
}

interface Known {
  messageId: string;
  sequence: bigint;
  expiresAtMs: number;
}

interface Attempt {
  receiptHandles: string[];
  messages: Message[];
  visibleAtMs: number;
  expiresAtMs: number;
}

interface Transaction {
  messages: Message[];
  known: Map<string, Known>;
  groups: Set<string>;
  /** Deduplication ids it has used, first or not: nobody else can use them until it ends. */
  used: Set<string>;
}

/** Messages that a group returns to a receive, and since when it has been waiting for that. */
interface Offer {
  group: string;
  messages: Message[];
  /** Those among the visible messages that move instead of being returned. */
  exhausted: Message[];
  /** Undefined: it may come at any place among the others. */
  waitingSinceMs: number | undefined;
  /** False while a head past its retention still covers the group, until the reaper comes. */
  isCertain: boolean;
}

/** A dead letter that may be redriven. */
type Candidate = DeadLetter & { isExpired: boolean; isLocked: boolean };

const windowMs = 300_000;
const maxInFlightMs = 12 * 3_600_000;
const purgeIntervalMs = 60_000;

export class FifoQueueModel {
  nowMs: number;
  isPaused = false;
  readonly groupPauses = new GroupPauses();
  /** Above read committed, a receive leaves exhausted messages, and the rest of their groups, to maintenance. */
  defersDeadLetters = false;
  settings: ModelSettings;
  readonly attemptIds = ['a', 'b'];
  /** Stored messages in the order of their sequence numbers. */
  #messages: Message[] = [];
  readonly #known = new Map<string, Known>();
  readonly #attempts = new Map<string, Attempt>();
  readonly #handles = new Map<string, Message>();
  /** When a receive last had, or may next have, something to do with a group. Absent: unknown. */
  readonly #waitingSinceMs = new Map<string, number>();
  #transaction: Transaction | undefined;
  #purgedAtMs = Number.NEGATIVE_INFINITY;
  #deadLetters: DeadLetter[] = [];
  #lastDeadLetter = 0;
  #moveTask: MoveTaskModel | undefined;

  constructor(nowMs: number, settings: ModelSettings) {
    this.nowMs = nowMs;
    this.settings = settings;
  }

  get handles(): string[] {
    return [...this.#handles.keys()];
  }

  /** The ids of the messages in the dead-letter queue, in order. */
  get dead(): string[] {
    return this.#deadLetters.map(({ id }) => id);
  }

  get isMoving(): boolean {
    return this.#moveTask?.isDone === false;
  }

  get isAnnInTransaction(): boolean {
    return this.#transaction !== undefined;
  }

  get isEmpty(): boolean {
    return this.#messages.length === 0;
  }

  begin(): void {
    this.#transaction = { messages: [], known: new Map(), groups: new Set(), used: new Set() };
  }

  rollback(): void {
    this.#transaction = undefined;
  }

  commit(): void {
    const { messages = [], known = new Map<string, Known>() } = this.#transaction ?? {};
    this.#transaction = undefined;
    for (const [key, value] of known) {
      this.#known.set(key, value);
    }
    for (const message of messages) {
      if (this.#rowsOf(message.group).length === 0) {
        // Whether its row was kept, emptied or made anew is not for others to know.
        this.#waitingSinceMs.delete(message.group);
      }
      this.#messages.push(message);
    }
    this.#messages.sort((one, other) => Number(one.sequence - other.sequence));
  }

  /** The open transaction has the group of the entry, which others can therefore not send to. */
  #isBusy(isAnn: boolean, entry: Entry): boolean {
    return !isAnn && this.#transaction?.groups.has(entry.group) === true;
  }

  /** The send would wait for an open transaction to end, to know whether it is the first. */
  wouldWait(entries: readonly Entry[]): boolean {
    return entries.some(
      (entry) => !this.#isBusy(false, entry) && this.#transaction?.used.has(this.#key(entry) ?? ''),
    );
  }

  /**
   * The handles are of expired messages in a group to which the open transaction has sent. Only expired messages left
   * the group's row unused, so that this send has used it again and has it locked.
   */
  wouldMeetSend(receiptHandles: readonly string[]): boolean {
    return receiptHandles.some((receiptHandle) => {
      const message = this.#storedFor(receiptHandle);
      return (
        message !== undefined &&
        this.#isExpired(message) &&
        this.#transaction?.groups.has(message.group)
      );
    });
  }

  /** Judges the answer of a send and takes it over. */
  send(isAnn: boolean, entries: readonly Entry[], answers: readonly Answered[]): void {
    check(answers.length === entries.length, 'A send answered a wrong number of entries.');
    const transaction = isAnn ? this.#transaction : undefined;
    entries.forEach((entry, index) => {
      const answer = answers[index];
      check(answer !== undefined, 'An entry has no answer.');
      const key = this.#key(entry);
      if (key === undefined) {
        check(answer.outcome === 'no_deduplication_id', `Expected a refusal of ${entry.body}.`);
        return;
      }
      if (this.#isBusy(isAnn, entry)) {
        check(answer.outcome === 'busy', `${entry.body} did not wait for the open transaction.`);
        return;
      }
      check(answer.outcome === null, `${entry.body} was refused: ${answer.outcome}.`);
      transaction?.groups.add(entry.group);
      transaction?.used.add(key);
      const known = transaction?.known.get(key) ?? this.#known.get(key);
      if (known !== undefined && known.expiresAtMs > this.nowMs) {
        const isOriginal =
          answer.messageId === known.messageId && answer.sequence === known.sequence;
        check(isOriginal, `A repeat of ${known.messageId} was answered ${answer.messageId}.`);
        return;
      }
      this.#store(entry, key, answer, transaction);
    });
  }

  #store(entry: Entry, key: string, answer: Answered, transaction: Transaction | undefined): void {
    const last = [...this.#messages, ...(transaction?.messages ?? [])]
      .filter(({ group }) => group === entry.group)
      .at(-1);
    check(
      answer.sequence > (last?.sequence ?? 0n),
      `${answer.sequence} comes after ${last?.sequence} in ${entry.group}.`,
    );
    const message = this.#newMessage(answer, entry);
    const known = {
      messageId: answer.messageId,
      sequence: answer.sequence,
      expiresAtMs: this.nowMs + windowMs,
    };
    if (transaction !== undefined) {
      transaction.messages.push(message);
      transaction.known.set(key, known);
      return;
    }
    this.#add(message);
    this.#known.set(key, known);
  }

  #newMessage(
    { messageId, sequence }: Pick<Answered, 'messageId' | 'sequence'>,
    { group, body }: Pick<Entry, 'group' | 'body'>,
  ): Message {
    return {
      id: messageId,
      sequence,
      group,
      body,
      sentAtMs: this.nowMs,
      visibleAtMs: this.nowMs + this.settings.delay_seconds * 1000,
      receivedAtMs: 0,
      wasReceived: false,
      receiveCount: 0,
      receiptHandle: undefined,
    };
  }

  #add(message: Message): void {
    if (this.#rowsOf(message.group).length === 0) {
      this.#waitingSinceMs.set(message.group, message.visibleAtMs);
    }
    this.#messages.push(message);
  }

  /**
   * Judges an answer and takes it over: whole runs from the heads of groups, those first that wait longest,
   * and as much as there is and may be.
   *
   * @param moved the ids of the messages that the receive has moved to the dead-letter queue, in their order there
   */
  receive(
    limit: number,
    timeoutSeconds: number | undefined,
    inFlightLimit: number,
    attemptId: string | undefined,
    answer: readonly Receipt[],
    moved: readonly string[],
  ): void {
    const timeoutMs = (timeoutSeconds ?? this.settings.visibility_timeout_seconds) * 1000;
    const attempt = this.#liveAttempt(attemptId);
    if (attempt !== undefined) {
      check(moved.length === 0, 'A repeat has moved messages.');
      check(this.#isRepeatable(attempt), 'A receive that cannot be repeated was repeated.');
      const handles = answer.map(({ receiptHandle }) => receiptHandle);
      check(
        JSON.stringify(handles) === JSON.stringify(attempt.receiptHandles),
        'A repeat gave other messages or handles.',
      );
      attempt.visibleAtMs = this.nowMs + timeoutMs;
      for (const message of attempt.messages) {
        message.visibleAtMs = attempt.visibleAtMs;
      }
      this.#touch(attempt.messages.map(({ group }) => group));
      return;
    }

    const allowed = Math.min(limit, inFlightLimit - this.counts().inFlight);
    this.#judge(Math.max(allowed, 0), answer);
    if (this.defersDeadLetters) {
      check(
        moved.length === 0,
        'A receive has moved messages that it should have left to maintenance.',
      );
    } else {
      this.#move(answer.length < allowed, answer, moved);
    }
    const messages = answer.map((receipt) => this.#take(receipt, timeoutMs));
    if (attemptId !== undefined && messages.length > 0) {
      this.#attempts.set(attemptId, {
        receiptHandles: answer.map(({ receiptHandle }) => receiptHandle),
        messages,
        visibleAtMs: this.nowMs + timeoutMs,
        expiresAtMs: this.nowMs + windowMs,
      });
    }
  }

  /** The background goes on where a receive ended. It stops at the first message that can be received. */
  finishReceive(moved: readonly string[]): void {
    const hasMetAll = this.#offers().every(({ messages }) => messages.length === 0);
    this.#move(hasMetAll, [], moved);
  }

  /** A paused group may have gone to the back of the line. */
  skipGroups(): void {
    for (const group of this.#waitingSinceMs.keys()) {
      if (this.groupPauses.has(group, this.nowMs)) {
        this.#waitingSinceMs.delete(group);
      }
    }
  }

  /** Whether a receive with this attempt id has to be refused. */
  isRefused(attemptId: string | undefined): boolean {
    const attempt = this.#liveAttempt(attemptId);
    return attempt !== undefined && !this.#isRepeatable(attempt);
  }

  #liveAttempt(attemptId: string | undefined): Attempt | undefined {
    const attempt = this.#attempts.get(attemptId ?? '');
    if (attempt === undefined || attempt.expiresAtMs <= this.nowMs) {
      return undefined;
    }
    const isHeldBack =
      attempt.visibleAtMs <= this.nowMs &&
      attempt.messages.some(
        (message) =>
          this.#messages.includes(message) && this.groupPauses.has(message.group, this.nowMs),
      );
    return isHeldBack ? undefined : attempt;
  }

  #isRepeatable({ messages, receiptHandles, visibleAtMs }: Attempt): boolean {
    return messages.every(
      (message, index) =>
        this.#messages.includes(message) &&
        !this.#isExpired(message) &&
        message.receiptHandle === receiptHandles[index] &&
        message.visibleAtMs === visibleAtMs,
    );
  }

  /**
   * What is exhausted before a message of the answer has to move, and all that is visible when the receive has found
   * less than it wanted.
   */
  #move(hasFoundAll: boolean, answer: readonly Receipt[], moved: readonly string[]): void {
    for (const { group, exhausted, isCertain } of this.#offers()) {
      const last = answer.filter((receipt) => receipt.group === group).at(-1)?.sequence ?? 0n;
      const found = exhausted.filter(({ id }) => moved.includes(id));
      const due = exhausted.filter(({ sequence }) => sequence < last || (hasFoundAll && isCertain));
      check(
        due.every((message) => found.includes(message)),
        `Messages of ${group} should have moved.`,
      );
      const isFirst = found.every((message, index) => message === exhausted[index]);
      check(isFirst, `${group} has moved a message before an earlier one.`);
    }
    const last = new Map<string, bigint>();
    for (const id of moved) {
      const message = this.#messages.find((known) => known.id === id);
      check(message !== undefined && this.#isExhausted(message), 'A message should have stayed.');
      check(message.visibleAtMs <= this.nowMs, `${message.id} has moved while it was hidden.`);
      check(message.sequence > (last.get(message.group) ?? 0n), `${message.group} has no order.`);
      last.set(message.group, message.sequence);
      this.#bury(message);
    }
    // A group that still has something to give keeps its place.
    const offering = new Set(this.#offers().map(({ group }) => group));
    this.#touch([...last.keys()].filter((group) => !offering.has(group)));
  }

  #bury(message: Message): void {
    this.#messages = this.#messages.filter((known) => known !== message);
    this.#lastDeadLetter += 1;
    const { id, group, body } = message;
    const number = this.#lastDeadLetter;
    this.#deadLetters.push({ id, group, body, number, movedAtMs: this.nowMs });
  }

  /** Moves a message to the dead-letter queue, and returns the outcome. */
  deadLetter(receiptHandle: string): string {
    const message = this.#storedFor(receiptHandle);
    if (message?.receiptHandle !== receiptHandle) {
      return 'missing';
    }
    if (message.visibleAtMs <= this.nowMs) {
      return 'stale';
    }
    if (this.settings.max_receive_count === null) {
      return 'no_dead_letter_queue';
    }
    this.#bury(message);
    this.#touch([message.group]);
    return 'deleted';
  }

  fail(receiptHandle: string, delaySeconds: number | null): string {
    const message = this.#held(receiptHandle);
    if (message === undefined) {
      return 'stale';
    }
    const retryAtMs =
      delaySeconds === null ? message.visibleAtMs : this.nowMs + delaySeconds * 1000;
    const isTooLate =
      message.sentAtMs + this.settings.message_retention_seconds * 1000 <= retryAtMs;
    if ((this.#isExhausted(message) || isTooLate) && this.deadLetter(receiptHandle) === 'deleted') {
      return 'dead_lettered';
    }
    message.visibleAtMs = retryAtMs;
    message.receiptHandle = undefined;
    this.#touch([message.group]);
    return 'retrying';
  }

  release(receiptHandles: readonly string[], delaySeconds: number): number {
    const held = [...new Set(receiptHandles)].flatMap((handle) => this.#held(handle) ?? []);
    for (const message of held) {
      message.visibleAtMs = this.nowMs + delaySeconds * 1000;
      message.receiveCount -= 1;
      message.receiptHandle = undefined;
    }
    if (held.length > 0) {
      this.#touch(receiptHandles.flatMap((handle) => this.#storedFor(handle)?.group ?? []));
    }
    return held.length;
  }

  expedite(id: string): string {
    const message = this.#messages.find((known) => known.id === id);
    if (message === undefined || this.#isExpired(message)) {
      return 'missing';
    }
    if (message.visibleAtMs <= this.nowMs) {
      return 'visible';
    }
    if (message.receiptHandle !== undefined) {
      return 'in_flight';
    }
    message.visibleAtMs = this.nowMs;
    message.wasExpedited = true;
    this.#touch([message.group]);
    return 'done';
  }

  #held(receiptHandle: string): Message | undefined {
    const message = this.#storedFor(receiptHandle);
    const isHeld = message?.receiptHandle === receiptHandle && message.visibleAtMs > this.nowMs;
    return isHeld && !this.#isExpired(message) ? message : undefined;
  }

  /** False, and nothing happens, when a task is running, or the queue has neither a dead-letter queue nor dead letters. */
  startMoveTask(): boolean {
    const hasDeadLetters = this.#deadLetters.length > 0;
    if (this.isMoving || (this.settings.max_receive_count === null && !hasDeadLetters)) {
      return false;
    }
    this.#moveTask = new MoveTaskModel(this.#lastDeadLetter + 1);
    return true;
  }

  /** A run of the message move task. @param arrived what has come back to the queue, in order */
  runMoveTask(limit: number, arrived: readonly Arrived[]): void {
    this.#return(arrived, (letters) => this.#moveTask?.run(letters, limit, this.nowMs) ?? []);
  }

  redrive(ids: readonly string[], arrived: readonly Arrived[]): void {
    this.#return(arrived, (letters) =>
      letters.filter(({ id, isExpired, isLocked }) => ids.includes(id) && !isExpired && !isLocked),
    );
  }

  discard(id: string, takesInFlight: boolean): string {
    const message = this.#messages.find((known) => known.id === id);
    if (message === undefined || this.#isExpired(message)) {
      return 'missing';
    }
    if (!takesInFlight && message.receiptHandle !== undefined && message.visibleAtMs > this.nowMs) {
      return 'in_flight';
    }
    this.#messages = this.#messages.filter((known) => known !== message);
    this.#touch([message.group]);
    return 'done';
  }

  #return(arrived: readonly Arrived[], choose: (letters: Candidate[]) => Candidate[]): void {
    const letters = this.#deadLetters.map((letter) => ({
      ...letter,
      isExpired: this.#isDeadLetterExpired(letter),
      isLocked: this.#transaction?.groups.has(letter.group) === true,
    }));
    const moving = choose(letters);
    check(arrived.length === moving.length, `${arrived.length} moved, not ${moving.length}.`);
    moving.forEach((letter, index) => {
      const message = arrived[index];
      check(message?.body === letter.body, `${letter.id} should have moved.`);
      this.#deadLetters = this.#deadLetters.filter(({ id }) => id !== letter.id);
      this.#add(this.#newMessage(message, letter));
    });
  }

  #isDeadLetterExpired({ movedAtMs }: DeadLetter): boolean {
    return movedAtMs <= this.nowMs - this.settings.dead_letter_retention_seconds * 1000;
  }

  #isExhausted({ receiveCount }: Message): boolean {
    return receiveCount >= (this.settings.max_receive_count ?? Number.POSITIVE_INFINITY);
  }

  #judge(limit: number, answer: readonly Receipt[]): void {
    const offers = new Map(
      this.#offers()
        .map((offer) => {
          const blocker = this.defersDeadLetters ? offer.exhausted[0] : undefined;
          const messages = offer.messages.filter(
            ({ sequence }) => !blocker || sequence < blocker.sequence,
          );
          return { ...offer, messages };
        })
        .filter(({ messages }) => messages.length > 0)
        .map((offer) => [offer.group, offer]),
    );
    const certain = [...offers.values()].filter(({ isCertain }) => isCertain);
    const least = certain.reduce((total, { messages }) => total + messages.length, 0);
    check(answer.length <= limit, `Received ${answer.length} messages instead of ${limit}.`);
    check(
      answer.length >= Math.min(limit, least),
      `Received ${answer.length} messages, of ${least} that there are and ${limit} that may be.`,
    );

    let latestMs = Number.NEGATIVE_INFINITY;
    for (let index = 0; index < answer.length;) {
      const group = answer[index]?.group ?? '';
      const offer = offers.get(group);
      check(offer !== undefined, `${group} has nothing to give, or was given already.`);
      offers.delete(group);
      const run = answer.slice(index, index + offer.messages.length);
      run.forEach((receipt, position) => {
        check(
          receipt.messageId === offer.messages[position]?.id,
          `${group} gave ${receipt.messageId} at place ${position}.`,
        );
      });
      if (offer.waitingSinceMs !== undefined) {
        check(offer.waitingSinceMs >= latestMs, `${group} had been waiting longer.`);
        latestMs = offer.waitingSinceMs;
      }
      index += run.length;
    }
    for (const { group, waitingSinceMs, isCertain } of offers.values()) {
      const isPassedOver = isCertain && waitingSinceMs !== undefined && waitingSinceMs < latestMs;
      check(!isPassedOver, `${group} was passed over, though it had been waiting longest.`);
    }
  }

  #take(receipt: Receipt, timeoutMs: number): Message {
    const message = this.#messages.find(({ id }) => id === receipt.messageId);
    check(message !== undefined, `${receipt.messageId} is not stored.`);
    message.visibleAtMs = this.nowMs + timeoutMs;
    message.receivedAtMs = this.nowMs;
    message.wasReceived = true;
    message.receiveCount += 1;
    message.receiptHandle = receipt.receiptHandle;
    check(receipt.sequence === message.sequence, `${message.id} changed its sequence number.`);
    check(receipt.receiveCount === message.receiveCount, `${message.id} was miscounted.`);
    check(!this.#handles.has(receipt.receiptHandle), 'A receipt handle was given out twice.');
    this.#handles.set(receipt.receiptHandle, message);
    this.#waitingSinceMs.set(message.group, message.visibleAtMs);
    return message;
  }

  delete(receiptHandles: readonly string[]): string[] {
    const messages = receiptHandles.map((handle) => this.#storedFor(handle));
    const deleted = new Set(
      messages.filter(
        (message, index) =>
          message?.receiptHandle === receiptHandles[index] &&
          message !== undefined &&
          message.visibleAtMs > this.nowMs,
      ),
    );
    this.#messages = this.#messages.filter((message) => !deleted.has(message));
    this.#touch(messages.flatMap((message) => message?.group ?? []));
    return messages.map((message, index) => {
      if (message === undefined) {
        return 'missing';
      }
      const isOwner = message.receiptHandle === receiptHandles[index];
      return isOwner && deleted.has(message) ? 'deleted' : 'stale';
    });
  }

  changeVisibility(
    changes: readonly { receiptHandle: string; timeoutSeconds: number }[],
  ): string[] {
    const messages = changes.map(({ receiptHandle }) => this.#storedFor(receiptHandle));
    const outcomes = changes.map(({ receiptHandle, timeoutSeconds }, index) => {
      const message = messages[index];
      if (message === undefined || this.#isExpired(message)) {
        return 'missing';
      }
      if (message.receiptHandle !== receiptHandle || message.visibleAtMs <= this.nowMs) {
        return 'stale';
      }
      const hiddenForMs = this.nowMs + timeoutSeconds * 1000 - message.receivedAtMs;
      return hiddenForMs > maxInFlightMs ? 'too_long' : 'changed';
    });
    changes.forEach(({ timeoutSeconds }, index) => {
      const message = messages[index];
      if (message !== undefined && outcomes[index] === 'changed') {
        message.visibleAtMs = this.nowMs + timeoutSeconds * 1000;
      }
    });
    this.#touch(messages.flatMap((message) => message?.group ?? []));
    return outcomes;
  }

  /** Messages past their retention count until the reaper has come by. */
  counts(): { visible: number; inFlight: number; delayed: number } {
    const counts = { visible: 0, inFlight: 0, delayed: 0 };
    for (const message of this.#messages) {
      const isHidden = message.visibleAtMs > this.nowMs;
      counts[!isHidden ? 'visible' : message.wasReceived ? 'inFlight' : 'delayed'] += 1;
    }
    return counts;
  }

  /**
   * A run of the reaper. What Ann's sends keep locked, which is the row of a group that she took into use again, is
   * left for the next time.
   *
   * @param left ids of the messages that are still stored
   * @param isDeadLetterQueueFirst whether it comes to that queue before the other
   * @returns how many were removed
   */
  expire(limit: number, left: ReadonlySet<string>, isDeadLetterQueueFirst: boolean): number {
    if (isDeadLetterQueueFirst) {
      const removed = this.#expireDeadLetters(limit);
      return removed + this.#expireMessages(limit - removed, left);
    }
    const removed = this.#expireMessages(limit, left);
    return removed + this.#expireDeadLetters(limit - removed);
  }

  #expireDeadLetters(limit: number): number {
    const due = this.#deadLetters
      .slice(0, limit)
      .filter((letter) => this.#isDeadLetterExpired(letter));
    this.#deadLetters = this.#deadLetters.filter((letter) => !due.includes(letter));
    return due.length;
  }

  #expireMessages(limit: number, left: ReadonlySet<string>): number {
    const due = this.#messages.slice(0, limit).filter((message) => this.#isExpired(message));
    const removed = due.filter(({ id }) => !left.has(id));
    const isAllowed = due.every(
      ({ id, group }) => !left.has(id) || this.#transaction?.groups.has(group),
    );
    check(isAllowed, 'A message past its retention is left.');
    this.#messages = this.#messages.filter((message) => !removed.includes(message));
    this.#touch(removed.map(({ group }) => group));
    return removed.length;
  }

  /** Applies to messages that are stored, too, as long as they were never received or expedited. */
  setDelay(seconds: number): void {
    if (seconds === this.settings.delay_seconds) {
      return;
    }
    this.settings = { ...this.settings, delay_seconds: seconds };
    const isDelayed = ({ wasReceived, wasExpedited, visibleAtMs, sentAtMs }: Message) =>
      !wasReceived &&
      !wasExpedited &&
      Math.max(visibleAtMs, sentAtMs + seconds * 1000) > this.nowMs;
    const delayed = this.#messages.filter(isDelayed);
    for (const message of delayed) {
      message.visibleAtMs = Math.max(message.sentAtMs + seconds * 1000, this.nowMs);
    }
    this.#touch(delayed.map(({ group }) => group));
  }

  /** False, and nothing happens, when the last purge was too recent. */
  purge(): boolean {
    if (this.#purgedAtMs > this.nowMs - purgeIntervalMs) {
      return false;
    }
    this.#purgedAtMs = this.nowMs;
    this.#messages = [];
    this.#known.clear();
    this.#attempts.clear();
    return true;
  }

  #offers(): Offer[] {
    const groups = new Set(this.#messages.map(({ group }) => group));
    return [...groups].flatMap((group) => {
      if (this.groupPauses.has(group, this.nowMs)) {
        return [];
      }
      const rows = this.#rowsOf(group);
      const alive = rows.filter((message) => !this.#isExpired(message));
      const end = alive.findIndex(({ visibleAtMs }) => visibleAtMs > this.nowMs);
      const visible = end === -1 ? alive : alive.slice(0, end);
      const exhausted = visible.filter((message) => this.#isExhausted(message));
      const messages = visible.filter((message) => !this.#isExhausted(message));
      const isCertain = alive.length === rows.length;
      const waitingSinceMs = isCertain ? this.#waitingSinceMs.get(group) : undefined;
      return visible.length > 0 ? [{ group, messages, exhausted, waitingSinceMs, isCertain }] : [];
    });
  }

  #rowsOf(group: string): Message[] {
    return this.#messages.filter((message) => message.group === group);
  }

  /** What was done to a message of a group sends the group behind those that wait already. */
  #touch(groups: readonly string[]): void {
    for (const group of groups) {
      const head = this.#rowsOf(group).find((message) => !this.#isExpired(message));
      if (head === undefined) {
        this.#waitingSinceMs.delete(group);
      } else {
        this.#waitingSinceMs.set(group, Math.max(head.visibleAtMs, this.nowMs));
      }
    }
  }

  #isExpired({ sentAtMs }: Message): boolean {
    return sentAtMs <= this.nowMs - this.settings.message_retention_seconds * 1000;
  }

  #storedFor(receiptHandle: string): Message | undefined {
    const message = this.#handles.get(receiptHandle);
    return message !== undefined && this.#messages.includes(message) ? message : undefined;
  }

  #key({ group, deduplicationId, body }: Entry): string | undefined {
    const { content_based_deduplication: isContentBased, deduplication_scope: scope } =
      this.settings;
    const id =
      deduplicationId ??
      (isContentBased ? createHash('sha256').update(body).digest('hex') : undefined);
    return id === undefined ? undefined : `${scope === 'messageGroup' ? group : ''} ${id}`;
  }
}

function check(isTrue: boolean, fault: string): asserts isTrue {
  if (!isTrue) {
    throw new Error(fault);
  }
}
