import { databaseOf } from '../database/database.ts';
import { isPgPool } from '../database/pools.ts';
import { readCommitted } from '../requests/read-committed.ts';
import { sqlStateOf } from '../shared/errors/database-error.ts';
import { TrunklineError } from '../shared/errors/error.ts';
import type { Executor } from '../shared/executor.ts';
import { endsWithin, TimeoutError } from '../shared/timers.ts';
import { rootContext } from '../watcher/commit-watcher.ts';
import type { JobContext } from './context.ts';
import { type FoundJob, findJobsStatement } from './find-jobs.ts';

/** A statement on a dead connection must not hold up all later polls. */
export const pollTimeoutMs = 10_000;
const minPauseMs = 50;
const maxPauseMs = 400;
/** This bounds a response, in which each job can have a result of 64 KiB. */
const maxIdsPerStatement = 1_000;

/** What drivers and ORMs say once the application has closed them. They have no codes for it. */
const closedPool =
  /after calling end on the pool|is not queryable|CONNECTION_ENDED|driver has already been destroyed|Unable to acquire a connection|connection manager was closed|Driver not Connected/;

export interface Waiter {
  messageId: string;
  /** @param found is undefined for a job that is still in its queue */
  onAnswer(found: FoundJob | undefined): void;
  onFailure(error: unknown, isLasting: boolean): void;
}

interface Turn {
  sinceMs: number;
  dueAtMs: number;
}

const pollsByLibrary = new WeakMap<object, Map<string, Polls>>();

/** Polls for a waiter, together with the others of its job, until the returned function is called. */
export function startPolling(job: JobContext, waiter: Waiter): () => void {
  const all = pollsByLibrary.get(job.trunkline) ?? new Map<string, Polls>();
  pollsByLibrary.set(job.trunkline, all);
  // Only a definition with a result needs the privilege peek.
  const key = `${job.queue.name} ${job.schemas.result !== undefined}`;
  const polls = all.get(key) ?? new Polls(job, () => all.delete(key));
  all.set(key, polls);
  polls.add(waiter);
  return () => polls.remove(waiter);
}

/** The polls for one job. Its timers do not keep the process alive, because those of the waits do. */
class Polls {
  readonly #job: JobContext;
  readonly #onIdle: () => void;
  readonly #turns = new Map<Waiter, Turn>();
  #timer: NodeJS.Timeout | undefined;
  #timerAtMs = Number.POSITIVE_INFINITY;
  #isPolling = false;
  #notBeforeMs = 0;

  constructor(job: JobContext, onIdle: () => void) {
    this.#job = job;
    this.#onIdle = onIdle;
  }

  add(waiter: Waiter): void {
    this.#turns.set(waiter, { sinceMs: performance.now(), dueAtMs: 0 });
    this.#schedule(0);
  }

  remove(waiter: Waiter): void {
    if (this.#turns.delete(waiter) && this.#turns.size === 0 && !this.#isPolling) {
      clearTimeout(this.#timer);
      this.#onIdle();
    }
  }

  #schedule(dueAtMs: number): void {
    const atMs = Math.max(dueAtMs, this.#notBeforeMs);
    if (this.#isPolling || atMs >= this.#timerAtMs) {
      return;
    }
    clearTimeout(this.#timer);
    this.#timerAtMs = atMs;
    // MikroORM and Sequelize would run the poll in the transaction of whichever wait has set the timer.
    const poll = (): void => void rootContext.runInAsyncScope(() => this.#poll(atMs));
    this.#timer = setTimeout(poll, Math.max(atMs - performance.now(), 0)).unref();
  }

  async #poll(atMs: number): Promise<void> {
    // A timer can fire a little early.
    const nowMs = Math.max(performance.now(), atMs);
    this.#isPolling = true;
    this.#timerAtMs = Number.POSITIVE_INFINITY;
    this.#notBeforeMs = nowMs + minPauseMs;
    const due: Waiter[] = [];
    for (const [waiter, turn] of this.#turns) {
      if (turn.dueAtMs <= nowMs) {
        due.push(waiter);
        turn.dueAtMs = nextTurnAtMs(turn, nowMs);
      }
    }
    for (let start = 0; start < due.length; start += maxIdsPerStatement) {
      const waiters = due.slice(start, start + maxIdsPerStatement);
      await this.#ask(waiters.filter((waiter) => this.#turns.has(waiter)));
    }
    this.#isPolling = false;
    if (this.#turns.size === 0) {
      this.#onIdle();
    } else {
      const turns = [...this.#turns.values()];
      this.#schedule(turns.reduce((first, { dueAtMs }) => Math.min(first, dueAtMs), Infinity));
    }
  }

  async #ask(waiters: readonly Waiter[]): Promise<void> {
    if (waiters.length === 0) {
      return;
    }
    const { trunkline, callForValue, queue, schemas } = this.#job;
    const ids = [...new Set(waiters.map(({ messageId }) => messageId))];
    const values = [queue.name, ids.join(), true, schemas.result !== undefined];
    try {
      const answer = callForValue<FoundJob[]>(findJobsStatement, values, limitedPool(trunkline));
      if (!(await endsWithin(answer, pollTimeoutMs, { ref: false }))) {
        throw new TimeoutError(pollTimeoutMs);
      }
      const byId = new Map((await answer).map((found) => [ids[found.index], found]));
      for (const waiter of waiters) {
        waiter.onAnswer(byId.get(waiter.messageId));
      }
    } catch (error) {
      this.#notBeforeMs = performance.now() + maxPauseMs;
      for (const waiter of waiters) {
        waiter.onFailure(error, isLasting(error));
      }
    }
  }
}

/** Turns are multiples of the pause, so that waits which began at different times fall into the same polls. */
function nextTurnAtMs({ sinceMs }: Turn, nowMs: number): number {
  const pauseMs = nowMs - sinceMs < 1_000 ? minPauseMs : maxPauseMs;
  return (Math.floor(nowMs / pauseMs) + 1) * pauseMs;
}

/** Lets a `pg` pool close a connection that does not answer, which would otherwise keep its place. ORMs cannot. */
function limitedPool(trunkline: object): Executor | undefined {
  const pool = databaseOf(trunkline) as { query(config: object): ReturnType<Executor['query']> };
  const query: Executor['query'] = (text, values) =>
    pool.query({ text, values, query_timeout: pollTimeoutMs });
  return isPgPool(pool) ? readCommitted({ query }, pool) : undefined;
}

/** An outage may end. A missing queue, database, function or privilege does not, and a closed pool stays closed. */
function isLasting(error: unknown): boolean {
  return (
    error instanceof TrunklineError ||
    /^(25|28|3D|3F|42)/.test(sqlStateOf(error) ?? '') ||
    (error instanceof Error && closedPool.test(`${error.message} ${error.cause}`))
  );
}
