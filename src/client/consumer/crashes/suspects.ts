import { perPool } from '../../../core/pools/per-pool.ts';
import { endsWithin } from '../../../core/timers.ts';
import type { Delivery } from '../delivery.ts';
import { describeDuration, minuteMs, print } from '../monitoring/log.ts';
import type { Outcomes } from '../outcomes/outcomes.ts';
import type { Heartbeat } from '../running/heartbeat.ts';
import type { Scope } from '../scope.ts';
import { type RunRecords, suspectFrom } from './run-records.ts';

/**
 * A message that crashes the process interrupts every message that runs beside it. If they were simply retried, they
 * could crash together until all of them had used up their attempts. But running every interrupted message alone would
 * stall the queues after each outage. So a message becomes a *suspect* only after two interruptions in a row, and is
 * kept apart from the *last attempts*, the messages that have no retry left. Only on its own last attempt does it run
 * alone. These rules span all the consumers that share a connection pool, since they would crash together.
 *
 * A suspect that has been received is in one of four states:
 *
 * - *Yielding.* A suspect that runs alone *pauses* the receives of the whole pool. So it first gives the other queues a
 *   *turn* to catch up, or a series of suspects would starve them. The turn lasts at most as long as the previous
 *   pause, or two seconds if that is longer.
 * - *Waiting.* Receives now leave last attempts in their queues. The suspect waits for the receives that began earlier,
 *   and for the last attempts that the pool holds. If it has to run alone, it waits for every message.
 * - *Standing aside.* A suspect with attempts left does not hold up other work for a slow last attempt. It frees its
 *   place for other messages, and is given back to its queue once that attempt has ended. Its *patience*, the age at
 *   which an attempt counts as slow, grows while it waits.
 * - *Started.* Last attempts stay in their queues, or the pause goes on, until the suspect has an outcome. Its handler
 *   may hang, so this ends after five minutes in any case.
 *
 * See docs/internals/consumer-crashes.md.
 */

/** How long a message can hold up others, since its handler may hang. */
const holdUpLimitMs = 300_000;
/** How soon a waiting consumer looks again, since another may have taken the last attempt that it has left. */
const recheckMs = 1_000;
/** A suspect stands aside for a last attempt that is older than this, and older than a fifth of the suspect's wait. */
const patienceMs = 2_000;
/** The least time that other queues get to catch up before a suspect runs alone. */
const minTurnMs = 2_000;
/** A wait is logged once it has lasted this long, and then once a minute. */
const longWaitMs = 10_000;
const wasInterrupted = 'was interrupted repeatedly by crashes or outages';

type Held = { queueName: string; sinceMs: number };

/** The consumers that share a pool, and would therefore die together. */
class Group {
  readonly members = new Set<Suspects>();
  readonly waiters: (() => void)[] = [];
  /** The receives whose messages have not arrived. */
  readonly receives = new Set<object>();
  /** The messages that have no outcome yet. */
  readonly held = new Map<Delivery, Held>();
  /** The suspects among them. One that stands aside is in neither map. */
  readonly suspects = new Map<Delivery, 'waiting' | 'started'>();
  isPaused = false;
  /** When the turn ends that the queues get after a pause, to catch up before the next one. */
  turnEndsAtMs = Number.NEGATIVE_INFINITY;
  /** When the first of the pauses began that have followed each other. */
  pausesSinceMs = 0;
}

interface SuspectsParts extends Scope {
  records: RunRecords;
  heartbeat: Heartbeat;
  outcomes: Outcomes;
  /** A suspect has arrived or a pause has ended. Must end the long polls, which may have begun on other terms. */
  onChange(): void;
  /** Keeps the next receive from starting. */
  hold(until: Promise<unknown>): void;
}

/** Keeps the suspects of a pool apart from its last attempts. A message that is both runs alone. */
export class Suspects {
  readonly #parts: SuspectsParts;
  readonly #group: Group;
  /** The suspects that hold up nothing while they wait for a slow last attempt. */
  readonly #aside: Delivery[] = [];
  /** When suspects first and last stood aside. They return one by one, so the series ends only after a quiet time. */
  #asideMs = { first: 0, last: Number.NEGATIVE_INFINITY };
  /** Since when the queue has been waiting for a suspect, or with one. */
  #heldUpSinceMs: number | undefined;
  #loggedAtMs = Number.NEGATIVE_INFINITY;
  /** Whether the queue has been found empty since the last pause. The start counts as one, since it may follow a crash. */
  #hasCaughtUp = false;
  /** Whether a suspect is letting other queues go first. */
  #isYielding = false;
  #ranAloneAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: SuspectsParts) {
    this.#parts = parts;
    this.#group = perPool(parts.source.transactions ?? this, Suspects, () => new Group());
    this.#group.members.add(this);
    parts.stopping.addEventListener('abort', () => {
      this.#group.members.delete(this);
      this.#wake();
    });
  }

  /** Whether last attempts have to stay in their queues. */
  get isIsolating(): boolean {
    return this.#findSuspect() !== undefined;
  }

  /** Whether a suspect is running alone, or is about to. */
  get isPaused(): boolean {
    return this.#group.isPaused;
  }

  /** Whether the consumer is holding back messages because of a suspect. */
  get isWaiting(): boolean {
    const isHeldUp = this.#heldUpSinceMs !== undefined && this.isIsolating;
    return isHeldUp || this.isPaused || this.#isYielding || this.#aside.length > 0;
  }

  onReceiveBegan(receive: object): void {
    this.#group.receives.add(receive);
  }

  onReceiveEnded(receive: object): void {
    this.#group.receives.delete(receive);
    this.#wake();
  }

  /** Takes a receive without messages. If it has left a last attempt for a suspect, the next one has to wait. */
  onEmpty(hasLeftLastAttempt: boolean): void {
    const suspect = hasLeftLastAttempt ? this.#findSuspect() : undefined;
    this.#heldUpSinceMs = suspect && (this.#heldUpSinceMs ?? performance.now());
    if (suspect !== undefined) {
      const cause = `The queue ${this.#parts.source.queueName} is held up, because its next message is on its last attempt and must not run beside ${this.#name(suspect)}, which ${wasInterrupted}.`;
      this.#logWait(this.#heldUpSinceMs as number, cause);
      this.#parts.hold(this.#waitWhile(() => this.isIsolating, recheckMs));
    }
  }

  /** @param mayBeBlocked whether more messages may be waiting behind those that the consumer holds */
  onDrained(mayBeBlocked: boolean): void {
    const isOwn = ({ queueName }: Held): boolean => queueName === this.#parts.source.queueName;
    if (!this.#hasCaughtUp && !(mayBeBlocked && [...this.#group.held.values()].some(isOwn))) {
      this.#hasCaughtUp = true;
      this.#wake();
    }
  }

  /** Returns the messages of a receive that may start, once their start is recorded. It gives back the others. */
  async admit(receive: object, arrived: Delivery[], freeTickets: () => void): Promise<Delivery[]> {
    const { source, records, hold } = this.#parts;
    // A suspect comes alone, unless an override has merged receives.
    const suspect = arrived.find(({ risk }) => (risk?.interruptions ?? 0) >= suspectFrom);
    this.onReceiveEnded(receive);
    if (suspect?.risk?.isLast) {
      await this.#yieldTurn(suspect, freeTickets);
    }
    const held = { queueName: source.queueName, sinceMs: performance.now() };
    for (const delivery of arrived) {
      this.#group.held.set(delivery, held);
    }
    const deliveries = suspect ? [suspect] : arrived;
    this.#refuse(suspect ? arrived.filter((delivery) => delivery !== suspect) : []);
    const isLast = deliveries.some(({ risk }) => risk?.isLast);
    // The receive may have begun on other terms. A suspect that has yet to start waits for an ordinary last attempt.
    const isInTheWay = (): boolean =>
      this.isPaused || (isLast && this.#findSuspect(suspect === undefined) !== undefined);
    if (isInTheWay()) {
      hold(this.#waitWhile(isInTheWay, recheckMs));
      return this.#refuse(deliveries);
    }
    this.#heldUpSinceMs = undefined;
    if (suspect !== undefined && !(await this.#makeRoom(suspect, held, isLast))) {
      this.onEnd(deliveries);
      void this.#parts.track(this.#standAside(suspect));
      return [];
    }
    const state = suspect !== undefined && isLast ? 'alone' : 'started';
    if (deliveries.some(({ risk }) => risk) && !(await records.record(deliveries, state))) {
      hold(this.#waitWhile(() => true, recheckMs));
      return this.#refuse(deliveries);
    }
    return deliveries;
  }

  onEnd(deliveries: readonly Delivery[]): void {
    for (const delivery of deliveries) {
      delivery.onStart?.();
      this.#group.held.delete(delivery);
      this.#group.suspects.delete(delivery);
    }
    this.#wake();
  }

  #refuse(deliveries: readonly Delivery[]): [] {
    const { outcomes, track } = this.#parts;
    if (deliveries.length > 0) {
      void track(outcomes.giveBack(deliveries).then(() => this.onEnd(deliveries)));
    }
    return [];
  }

  /** Lets the other queues catch up before a pause. Of those with such suspects, the one that ran longest ago is next. */
  async #yieldTurn(suspect: Delivery, freeTickets: () => void): Promise<void> {
    const group = this.#group;
    const nowMs = performance.now();
    const untilMs = Math.max(group.turnEndsAtMs, nowMs + minTurnMs);
    const goesFirst = (other: Suspects): boolean =>
      other.#isYielding
        ? other.#ranAloneAtMs < this.#ranAloneAtMs
        : !other.#hasCaughtUp && performance.now() < untilMs;
    const mustWait = (): boolean => !this.isPaused && [...group.members].some(goesFirst);
    if (!this.isPaused && (this.#hasCaughtUp || nowMs > group.turnEndsAtMs)) {
      group.pausesSinceMs = nowMs;
    }
    this.#isYielding = true;
    if (mustWait()) {
      // The others may need them, and all tickets are free again before a suspect runs alone.
      freeTickets();
      const cause = `Because ${this.#name(suspect)} ${wasInterrupted}, it must run alone, and is letting other queues go first.`;
      while (
        (await this.#parts.records.record([suspect], 'waiting')) &&
        (await this.#waitWhile(mustWait, longWaitMs))
      ) {
        this.#logWait(group.pausesSinceMs, cause);
      }
    }
    this.#isYielding = false;
    this.#wake();
  }

  /** Waits for the messages that must not run beside this suspect. Returns false if it has to stand aside. */
  async #makeRoom(suspect: Delivery, held: Held, isLast: boolean): Promise<boolean> {
    const { stopping, records } = this.#parts;
    const { suspects, receives } = this.#group;
    const givesUp = (): boolean =>
      stopping.aborted || suspect.isLost() || (!isLast && !!this.#findSlowAttempt());
    if (givesUp()) {
      return false;
    }
    // These began too early to leave anything in their queues.
    const earlier = [...receives];
    suspects.set(suspect, 'waiting');
    this.#heldUpSinceMs = held.sinceMs;
    if (isLast) {
      void this.#pauseFor(suspect);
    }
    this.#announce();
    const mustWait = (): boolean => {
      const other = this.#findHeld((each) => each !== suspect && (isLast || each.risk?.isLast));
      this.#logSuspectWait(held.sinceMs, suspect, isLast ? undefined : other);
      const isReceiving = this.#isRecent(held) && earlier.some((each) => receives.has(each));
      return !givesUp() && (other !== undefined || isReceiving);
    };
    // The record also finds out whether an operator has paused the queue meanwhile.
    let mayStart = !(isLast || mustWait()) || (await records.record([suspect], 'waiting'));
    while (mayStart && mustWait()) {
      await this.#waitWhile(mustWait, longWaitMs);
      mayStart = !givesUp() && (await records.record([suspect], 'waiting'));
    }
    this.#heldUpSinceMs = undefined;
    if (!mayStart || givesUp()) {
      return false;
    }
    // The wait must not shorten the time for which it keeps others from starting.
    held.sinceMs = performance.now();
    suspects.set(suspect, 'started');
    return true;
  }

  /** Keeps all consumers of the pool from receiving, for as long as this suspect may hold them up. */
  async #pauseFor(suspect: Delivery): Promise<void> {
    const group = this.#group;
    const sinceMs = performance.now();
    const series = [...group.members].some((member) => member.#ranAloneAtMs > group.pausesSinceMs)
      ? ' Others have run alone before it, and the queues get a turn between these runs.'
      : '';
    const cause = `All queues on this pool are held up, because ${this.#name(suspect)} ${wasInterrupted}, and must run its last attempt alone.${series}`;
    group.isPaused = true;
    while (this.#holdsUp(suspect)) {
      this.#logWait(group.pausesSinceMs, cause);
      await this.#untilWoken(recheckMs);
    }
    group.isPaused = false;
    this.#ranAloneAtMs = performance.now();
    const turnMs = Math.max(this.#ranAloneAtMs - sinceMs, minTurnMs);
    group.turnEndsAtMs = Math.max(group.turnEndsAtMs, this.#ranAloneAtMs + turnMs);
    for (const member of group.members) {
      member.#hasCaughtUp = false;
    }
    this.#announce();
  }

  /** Lets other work go on while a slow last attempt runs. The suspects are then given back, to return with tickets. */
  async #standAside(suspect: Delivery): Promise<void> {
    const { heartbeat, outcomes } = this.#parts;
    if (this.#aside.push(suspect) > 1) {
      return;
    }
    await this.#waitWhile(() => {
      this.#asideMs = { first: this.#asideSinceMs, last: performance.now() };
      const slow = this.#aside.every((each) => each.isLost()) ? undefined : this.#findSlowAttempt();
      this.#logSuspectWait(this.#asideMs.first, suspect, slow);
      return slow !== undefined;
    }, Number.POSITIVE_INFINITY);
    const suspects = this.#aside.splice(0);
    // They may have been canceled since the last heartbeat.
    await heartbeat.confirm(suspects.filter((each) => !each.isLost()));
    await outcomes.giveBack(suspects);
  }

  get #asideSinceMs(): number {
    const nowMs = performance.now();
    return nowMs - this.#asideMs.last < holdUpLimitMs ? this.#asideMs.first : nowMs;
  }

  /** The patience grows, or slow last attempts that overlap would starve the suspects. */
  #findSlowAttempt(): Delivery | undefined {
    const nowMs = performance.now();
    const slowSinceMs = nowMs - Math.max(patienceMs, (nowMs - this.#asideSinceMs) / 5);
    return this.#findHeld(({ risk }, { sinceMs }) => risk?.isLast && sinceMs < slowSinceMs);
  }

  #findHeld(matches: (delivery: Delivery, held: Held) => unknown): Delivery | undefined {
    return [...this.#group.held].find(
      ([each, held]) => matches(each, held) && this.#holdsUp(each),
    )?.[0];
  }

  #findSuspect(mustHaveStarted = false): Delivery | undefined {
    return [...this.#group.suspects].find(
      ([suspect, state]) => (state === 'started' || !mustHaveStarted) && this.#holdsUp(suspect),
    )?.[0];
  }

  /** A lost message has no attempt left to protect, so it counts only if it may kill the process. */
  #holdsUp(delivery: Delivery): boolean {
    const state = this.#group.suspects.get(delivery);
    const counts = state === 'started' || !delivery.isLost();
    return state === 'waiting' || (counts && this.#isRecent(this.#group.held.get(delivery)));
  }

  #isRecent(held: Held | undefined): boolean {
    return held !== undefined && performance.now() - held.sinceMs < holdUpLimitMs;
  }

  /** Returns whether the limit has ended the wait. */
  async #waitWhile(mustWait: () => boolean, limitMs: number): Promise<boolean> {
    const untilMs = performance.now() + limitMs;
    while (mustWait() && !this.#parts.stopping.aborted) {
      if (performance.now() >= untilMs) {
        return true;
      }
      await this.#untilWoken(Math.min(untilMs - performance.now(), recheckMs));
    }
    return false;
  }

  #untilWoken(limitMs: number): Promise<unknown> {
    return endsWithin(new Promise<void>((resolve) => this.#group.waiters.push(resolve)), limitMs);
  }

  #wake(): void {
    while (this.#group.waiters.length > 0) {
      this.#group.waiters.pop()?.();
    }
  }

  #announce(): void {
    for (const member of this.#group.members) {
      member.#parts.onChange();
    }
  }

  #logSuspectWait(sinceMs: number, suspect: Delivery, other: Delivery | undefined): void {
    if (other !== undefined) {
      const cause = `Because ${this.#name(suspect)} ${wasInterrupted}, it is waiting for the last attempt of ${this.#name(other)}.`;
      this.#logWait(sinceMs, cause);
    }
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
    const { queueName } = this.#group.held.get(delivery) ?? this.#parts.source;
    return `message ${delivery.message.messageId} of the queue ${queueName}`;
  }
}
