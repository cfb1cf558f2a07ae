import { perPool } from '../../database/pools.ts';
import { endsWithin } from '../../shared/timers.ts';
import type { Delivery } from '../delivery.ts';
import { describeDuration, minuteMs, print } from '../monitoring/log.ts';
import { type RunRecords, suspectFrom } from './run-records.ts';

/** How long a message can hold up others, since its handler may hang. */
const holdUpLimitMs = 300_000;
/** How soon a waiting consumer looks again, since another may have taken the last attempt that it has left. */
const recheckMs = 1_000;
/** A suspect holds up other work for last attempts up to this age, or a fifth of its own wait. */
const patienceMs = 2_000;
/** A wait is logged once it has lasted this long, and then once a minute. */
const longWaitMs = 10_000;
const wasInterrupted = 'was interrupted repeatedly by crashes or outages';

interface Held {
  queueName: string | undefined;
  sinceMs: number;
}

/** The consumers that share a pool, and would therefore die together. */
class Group {
  /** Each is called when a suspect arrives or a pause ends. */
  readonly listeners = new Set<() => void>();
  readonly waiters: (() => void)[] = [];
  /** The receives whose messages have not arrived. */
  readonly receives = new Set<object>();
  /** The messages that have no outcome yet. */
  readonly held = new Map<Delivery, Held>();
  /** The suspects among them, and whether each has been allowed to start. */
  readonly suspects = new Map<Delivery, boolean>();
  alone: Delivery | undefined;
}

interface SuspectsOptions {
  /** Names the consumer's pool, as `perPool` expects. */
  pool: object;
  queueName: string | undefined;
  stopping: AbortSignal;
  records: RunRecords;
  /** Must end the long polls, which may have begun on other terms. */
  onChange(): void;
  /** Keeps the next receive from starting. */
  hold(until: Promise<unknown>): void;
  /** Gives back messages. Until `after` resolves, they stay hidden, and more can be added to the array. */
  giveBack(deliveries: readonly Delivery[], after?: Promise<unknown>): void;
}

/** Keeps the suspects of a pool apart from its last attempts. A message that is both runs alone. */
export class Suspects {
  readonly #options: SuspectsOptions;
  readonly #group: Group;
  /** The suspects that hold up nothing while they wait for a slow last attempt. */
  #aside: Delivery[] = [];
  /** When suspects first and last stepped aside since one has started. */
  #asideMs = { first: 0, last: Number.NEGATIVE_INFINITY };
  /** Since when the next message of the queue has been a last attempt that must not start. */
  #heldUpSinceMs: number | undefined;
  #isMakingRoom = false;
  #loggedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: SuspectsOptions) {
    this.#options = options;
    this.#group = perPool(options.pool, Suspects, () => new Group());
    this.#group.listeners.add(options.onChange);
    options.stopping.addEventListener('abort', () => this.#wake());
  }

  /** Whether last attempts have to stay in their queues. */
  get isIsolating(): boolean {
    return this.#findSuspect() !== undefined;
  }

  /** Whether a suspect is running alone, or is about to. */
  get isPaused(): boolean {
    return this.#group.alone !== undefined;
  }

  /** Whether the consumer is holding back messages because of a suspect. */
  get isWaiting(): boolean {
    const isHeldUp = this.#heldUpSinceMs !== undefined && this.isIsolating;
    return this.isPaused || this.#isMakingRoom || this.#aside.length > 0 || isHeldUp;
  }

  onReceiveBegan(receive: object): void {
    this.#group.receives.add(receive);
  }

  onReceiveEnded(receive: object): void {
    if (this.#group.receives.delete(receive)) {
      this.#wake();
    }
  }

  /** Takes a receive without messages. If it has left a last attempt for a suspect, the next one has to wait. */
  onEmpty(hasLeftLastAttempt: boolean): void {
    const suspect = hasLeftLastAttempt ? this.#findSuspect() : undefined;
    if (suspect === undefined) {
      this.#heldUpSinceMs = undefined;
      return;
    }
    this.#heldUpSinceMs ??= performance.now();
    this.#logWait(
      this.#heldUpSinceMs,
      `The queue ${this.#options.queueName} is held up, because its next message is on its last attempt and must not run beside ${this.#name(suspect)}, which ${wasInterrupted}.`,
    );
    this.#holdWhile(() => this.isIsolating);
  }

  /** Waits until the messages of a receive may start, and returns those. It gives back the others. Never rejects. */
  async admit(receive: object, arrived: Delivery[]): Promise<Delivery[]> {
    const { queueName, records, giveBack } = this.#options;
    const held = { queueName, sinceMs: performance.now() };
    for (const delivery of arrived) {
      this.#group.held.set(delivery, held);
    }
    this.#heldUpSinceMs = undefined;
    this.onReceiveEnded(receive);
    // A suspect comes alone, unless an override has merged receives.
    const suspect = arrived.find(({ risk }) => (risk?.interruptions ?? 0) >= suspectFrom);
    const deliveries = suspect ? [suspect] : arrived;
    const isLast = deliveries.some(({ risk }) => risk?.isLast);
    if (suspect !== undefined && arrived.length > 1) {
      giveBack(arrived.filter((delivery) => delivery !== suspect));
    }
    // The receive began before the terms changed. A suspect that has yet to start waits for an ordinary last attempt.
    const isInTheWay = (): boolean =>
      this.isPaused || (isLast && this.#findSuspect(suspect === undefined) !== undefined);
    if (isInTheWay()) {
      this.#holdWhile(isInTheWay);
      giveBack(deliveries);
      return [];
    }
    if (suspect !== undefined && !(await this.#makeRoom(suspect, held, isLast))) {
      this.#stepAside(suspect);
      return [];
    }
    const state = suspect !== undefined && isLast ? 'alone' : 'started';
    if (deliveries.some(({ risk }) => risk) && !(await records.record(deliveries, state))) {
      this.#holdWhile(() => true);
      giveBack(deliveries);
      return [];
    }
    return deliveries;
  }

  onEnd(deliveries: readonly Delivery[]): void {
    for (const delivery of deliveries) {
      this.#group.held.delete(delivery);
      this.#group.suspects.delete(delivery);
    }
    this.#wake();
  }

  close(): void {
    this.#group.listeners.delete(this.#options.onChange);
  }

  /** Waits for the messages that must not run beside this suspect. Returns false if it has to step aside. */
  async #makeRoom(suspect: Delivery, held: Held, isLast: boolean): Promise<boolean> {
    const { stopping, records } = this.#options;
    const group = this.#group;
    const givesUp = (): boolean =>
      stopping.aborted ||
      suspect.isLost(performance.now()) ||
      (!isLast && this.#findSlowAttempt() !== undefined);
    if (givesUp()) {
      return false;
    }
    const { sinceMs } = held;
    // These began too early to leave anything in their queues.
    const earlier = [...group.receives];
    const isReceiving = (): boolean =>
      performance.now() - sinceMs < holdUpLimitMs &&
      earlier.some((each) => group.receives.has(each));
    const findObstacle = (): Delivery | undefined =>
      this.#findHeld((other) => other !== suspect && (isLast || other.risk?.isLast === true));
    group.suspects.set(suspect, false);
    this.#isMakingRoom = true;
    if (isLast) {
      void this.#pauseFor(suspect);
    }
    this.#announce();
    await (isLast && records.record([suspect], 'waiting'));
    while (!givesUp() && (findObstacle() !== undefined || isReceiving())) {
      if (!isLast) {
        this.#logSuspectWait(sinceMs, suspect, findObstacle());
      }
      await this.#untilWoken();
    }
    this.#isMakingRoom = false;
    if (givesUp()) {
      return false;
    }
    // The wait must not shorten the time for which it keeps others from starting.
    held.sinceMs = performance.now();
    group.suspects.set(suspect, true);
    this.#asideMs.last = Number.NEGATIVE_INFINITY;
    return true;
  }

  /** Keeps all consumers of the pool from receiving, for as long as this suspect may hold them up. */
  async #pauseFor(suspect: Delivery): Promise<void> {
    const sinceMs = performance.now();
    this.#group.alone = suspect;
    while (this.#holdsUp(suspect)) {
      this.#logWait(
        sinceMs,
        `All queues on this pool are held up, because ${this.#name(suspect)} ${wasInterrupted}, and must run its last attempt alone.`,
      );
      await this.#untilWoken();
    }
    this.#group.alone = undefined;
    this.#announce();
  }

  /** Lets other work go on while a slow last attempt runs. Afterward, the suspect is received again with a ticket. */
  #stepAside(suspect: Delivery): void {
    this.onEnd([suspect]);
    this.#asideMs = { first: this.#asideSinceMs, last: performance.now() };
    if (this.#aside.push(suspect) === 1) {
      this.#options.giveBack(this.#aside, this.#untilNoSlowAttempt(suspect));
    }
  }

  async #untilNoSlowAttempt(suspect: Delivery): Promise<void> {
    const { stopping } = this.#options;
    for (
      let slow = this.#findSlowAttempt();
      slow && !stopping.aborted;
      slow = this.#findSlowAttempt()
    ) {
      this.#logSuspectWait(this.#asideMs.first, suspect, slow);
      await this.#untilWoken();
      this.#asideMs.last = performance.now();
    }
    this.#aside = [];
  }

  get #asideSinceMs(): number {
    const nowMs = performance.now();
    return nowMs - this.#asideMs.last < holdUpLimitMs ? this.#asideMs.first : nowMs;
  }

  /** The patience grows, or slow last attempts that overlap would starve the suspects. */
  #findSlowAttempt(): Delivery | undefined {
    const nowMs = performance.now();
    const slowSinceMs = nowMs - Math.max(patienceMs, (nowMs - this.#asideSinceMs) / 5);
    return this.#findHeld(
      ({ risk }, { sinceMs }) => risk?.isLast === true && sinceMs < slowSinceMs,
    );
  }

  #findHeld(matches: (delivery: Delivery, held: Held) => boolean): Delivery | undefined {
    for (const [delivery, held] of this.#group.held) {
      if (matches(delivery, held) && this.#holdsUp(delivery)) {
        return delivery;
      }
    }
    return undefined;
  }

  #findSuspect(mustHaveStarted = false): Delivery | undefined {
    for (const [suspect, hasStarted] of this.#group.suspects) {
      if ((hasStarted || !mustHaveStarted) && this.#holdsUp(suspect)) {
        return suspect;
      }
    }
    return undefined;
  }

  /** A lost message has no attempt left to protect, so it counts only if it may kill the process. */
  #holdsUp(delivery: Delivery): boolean {
    const nowMs = performance.now();
    const { held, suspects } = this.#group;
    const isRecent = nowMs - (held.get(delivery)?.sinceMs ?? -holdUpLimitMs) < holdUpLimitMs;
    const hasStarted = suspects.get(delivery);
    return hasStarted === false || (isRecent && (hasStarted ?? !delivery.isLost(nowMs)));
  }

  #holdWhile(mustWait: () => boolean): void {
    const untilMs = performance.now() + recheckMs;
    const wait = async (): Promise<void> => {
      while (mustWait() && !this.#options.stopping.aborted && performance.now() < untilMs) {
        await this.#untilWoken(untilMs - performance.now());
      }
    };
    this.#options.hold(wait());
  }

  #untilWoken(limitMs: number = recheckMs): Promise<unknown> {
    const woken = new Promise<void>((resolve) => this.#group.waiters.push(resolve));
    return endsWithin(woken, limitMs);
  }

  #wake(): void {
    while (this.#group.waiters.length > 0) {
      this.#group.waiters.pop()?.();
    }
  }

  #announce(): void {
    for (const listener of this.#group.listeners) {
      listener();
    }
  }

  #logSuspectWait(sinceMs: number, suspect: Delivery, other: Delivery | undefined): void {
    this.#logWait(
      sinceMs,
      `Because ${this.#name(suspect)} ${wasInterrupted}, it is waiting for the last attempt of ${other ? this.#name(other) : 'another message'}.`,
    );
  }

  /** No event reports these waits, and the consumer would seem to be idle for no reason. */
  #logWait(sinceMs: number, cause: string): void {
    const nowMs = performance.now();
    if (nowMs - sinceMs >= longWaitMs && nowMs - this.#loggedAtMs >= minuteMs) {
      this.#loggedAtMs = nowMs;
      print(
        `${cause} The wait began ${describeDuration(nowMs - sinceMs)} ago. Each handler can hold up others for at most ${describeDuration(holdUpLimitMs)}.`,
      );
    }
  }

  #name(delivery: Delivery): string {
    const { queueName } = this.#group.held.get(delivery) ?? this.#options;
    return `message ${delivery.message.messageId} of the queue ${queueName}`;
  }
}
