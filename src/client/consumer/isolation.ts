import { endsWithin } from '../waits.ts';
import type { Delivery } from './delivery.ts';
import type { ExchangeReport } from './source.ts';

/** How long after its receive a message can hold up others, so that a handler that hangs does not stop the queue. */
const limitMs = 300_000;
/** How soon a waiting consumer receives again, since another may have taken the last attempt. */
const recheckMs = 1_000;

/** The consumers that share a pool, and would therefore die together. */
interface Group {
  readonly members: Set<Isolation>;
  /** The member that may take a last attempt from a crash. Meanwhile, the others receive nothing. */
  turn?: { holder: Isolation; sinceMs: number; expiry: NodeJS.Timeout } | undefined;
}

const groups = new WeakMap<object, Group>();

interface IsolationOptions {
  /** An object that the consumers of one pool have in common. */
  pool: object;
  startTimeoutMs: number;
  isReceiving(): boolean;
  /** Called when `isPaused` has changed. */
  onPauseChanged(): void;
}

/**
 * Keeps last attempts apart from the messages of a crash, any of which may kill the process again. It tells the source
 * what is running, and the session how long its next receive has to wait.
 */
export class Isolation {
  readonly #options: IsolationOptions;
  readonly #group: Group;
  /** The messages that have no outcome yet, and when each arrived. */
  readonly #held = new Map<Delivery, number>();
  /** Those that came back after a crash. */
  readonly #suspects = new Set<Delivery>();
  readonly #onStart = new Map<Delivery | undefined, () => void>();
  #onEnd: (() => void) | undefined;
  /** Since when a last attempt has been waiting. It ignores later arrivals, or urgent ones could starve it. */
  #waitingSinceMs = Number.POSITIVE_INFINITY;

  constructor(options: IsolationOptions) {
    this.#options = options;
    this.#group = groups.get(options.pool) ?? { members: new Set() };
    this.#group.members.add(this);
    groups.set(options.pool, this.#group);
  }

  /** Whether another consumer has the turn. */
  get isPaused(): boolean {
    return this.#group.turn !== undefined && !this.#hasTurn;
  }

  /** Whether a last attempt would now run beside a message from a crash. */
  get isActive(): boolean {
    for (const member of this.#group.members) {
      for (const suspect of member.#suspects) {
        if (member.#holdsUp(suspect)) {
          return true;
        }
      }
    }
    return false;
  }

  /** Whether the last attempt of a message from a crash has to wait. Without a turn, two could be received at once. */
  get isBusy(): boolean {
    const { turn } = this.#group;
    if (turn?.holder !== this || this.#holdsAny(this.#waitingSinceMs)) {
      return true;
    }
    const waitsForReceives = performance.now() - turn.sinceMs < limitMs;
    return this.#others.some(
      (other) => other.#holdsAny() || (waitsForReceives && other.#options.isReceiving()),
    );
  }

  /** Takes the result of a receive, and returns what the next one has to wait for, if anything. */
  onReceived(
    deliveries: readonly Delivery[],
    report: ExchangeReport | undefined,
  ): Promise<unknown> | undefined {
    const nowMs = performance.now();
    for (const delivery of deliveries) {
      this.#held.set(delivery, nowMs);
      if (report?.waitUntil && delivery.message.receiveCount > 1) {
        this.#suspects.add(delivery);
      }
    }
    if (report?.waitUntil === 'ended' && !report.hasLastAttempt) {
      this.#waitingSinceMs = Math.min(this.#waitingSinceMs, nowMs);
      // A last attempt that is not from a crash waits only for the suspects, and needs no turn.
      if (!this.isActive) {
        this.#takeTurn();
      }
      return this.isActive || this.isBusy ? this.#untilRecheck() : undefined;
    }
    this.#waitingSinceMs = Number.POSITIVE_INFINITY;
    if (report?.waitUntil === 'ended' && deliveries.length > 0) {
      return this.#runAlone(deliveries);
    }
    this.endTurn();
    return report?.waitUntil && deliveries.length > 0 ? this.#untilStarted(deliveries) : undefined;
  }

  /** Returns what to call just before the handler of these messages, if a receive is waiting for that. */
  onStart([first]: readonly Delivery[]): (() => void) | undefined {
    return this.#onStart.get(first);
  }

  onEnd(deliveries: readonly Delivery[]): void {
    for (const delivery of deliveries) {
      this.#held.delete(delivery);
      this.#suspects.delete(delivery);
      this.#onStart.get(delivery)?.();
    }
    this.#onEnd?.();
    this.wakeHolder();
  }

  /** Tells the consumer that has the turn that something it may be waiting for has ended. */
  wakeHolder(): void {
    const holder = this.#group.turn?.holder;
    if (holder !== undefined && holder !== this) {
      holder.#onEnd?.();
    }
  }

  endTurn(): void {
    if (this.#hasTurn) {
      clearTimeout(this.#group.turn?.expiry);
      this.#setTurn(undefined);
    }
  }

  close(): void {
    this.endTurn();
    this.#group.members.delete(this);
  }

  get #hasTurn(): boolean {
    return this.#group.turn?.holder === this;
  }

  get #others(): Isolation[] {
    return [...this.#group.members].filter((member) => member !== this);
  }

  /** A turn expires unless it is taken again, because a consumer without a free ticket makes no receive to end it. */
  #takeTurn(): void {
    if (this.#hasTurn) {
      this.#group.turn?.expiry.refresh();
    } else if (!this.isPaused && this.#group.members.has(this)) {
      this.#setTurn({
        holder: this,
        sinceMs: performance.now(),
        expiry: setTimeout(() => this.endTurn(), limitMs).unref(),
      });
    }
  }

  #setTurn(turn: Group['turn']): void {
    this.#group.turn = turn;
    for (const other of this.#others) {
      other.#options.onPauseChanged();
    }
  }

  #holdsAny(arrivedByMs: number = Number.POSITIVE_INFINITY): boolean {
    return [...this.#held].some(
      ([delivery, sinceMs]) => sinceMs <= arrivedByMs && this.#holdsUp(delivery),
    );
  }

  /** A lost message has no attempt left to protect, so it counts only if it may kill the process. */
  #holdsUp(delivery: Delivery): boolean {
    const nowMs = performance.now();
    const sinceMs = this.#held.get(delivery) ?? Number.NEGATIVE_INFINITY;
    return nowMs - sinceMs < limitMs && (this.#suspects.has(delivery) || !delivery.isLost(nowMs));
  }

  async #untilStarted([first]: readonly Delivery[]): Promise<void> {
    const started = new Promise<void>((resolve) => this.#onStart.set(first, resolve));
    await endsWithin(started, this.#options.startTimeoutMs, { ref: false });
    this.#onStart.delete(first);
  }

  async #runAlone(deliveries: readonly Delivery[]): Promise<void> {
    this.#takeTurn();
    while (deliveries.some((delivery) => this.#holdsUp(delivery))) {
      await this.#untilRecheck();
    }
    this.endTurn();
  }

  #untilRecheck(): Promise<unknown> {
    const ended = new Promise<void>((resolve) => {
      this.#onEnd = resolve;
    });
    return endsWithin(ended, recheckMs, { ref: false });
  }
}
