import { backgroundOf } from '../../../core/background-work.ts';
import { call, onlyResult } from '../../../core/call.ts';
import { sqlStateOf } from '../../../core/errors/database-error.ts';
import type { Connection, Executor } from '../../../core/executor.ts';
import { poolSizeOf } from '../../../core/pools/identity.ts';
import { Semaphore } from '../../../core/semaphore.ts';
import { endsWithin } from '../../../core/timers.ts';
import type { Lender } from '../../database/adapters/driver.ts';
import { lenderOf } from '../../database/adapters/drivers.ts';
import { type DatabaseLike, toConnection } from '../../database/database.ts';

/** SQLSTATE read_only_sql_transaction. */
const readOnlyState = '25006';
const sweepIntervalMs = 1_000;
/** How long a sweep takes at most, and how long it waits for another session while it holds writable ones. */
const sweepTimeoutMs = 2_000;
const holdTimeoutMs = 250;
const assumedPoolSize = 10;
/** A sweep misses the sessions that are in use, so a handler can still get one some time later. */
const recentMs = 30_000;

const pingStatement = `select 'true' as result where current_setting('transaction_read_only') = 'off'`;

const describeStatement = `
select json_build_object(
  'isWritable', current_setting('transaction_read_only') = 'off',
  'ageMs', (select 1000 * extract(epoch from now() - backend_start) from pg_stat_get_activity(pg_backend_pid()))
)::text as result`;

interface SessionState {
  isWritable: boolean;
  /** It can be hidden after SET ROLE. */
  ageMs: number | null;
}

export function isReadOnlyError(error: unknown): boolean {
  return sqlStateOf(error) === readOnlyState;
}

/** Fails as a write would if the session is read-only, but writes nothing. */
export async function requireWritable(executor: Executor): Promise<void> {
  if ((await call(executor, pingStatement, [])).length === 0) {
    throw Object.assign(new Error('The database is read-only.'), { code: readOnlyState });
  }
}

/**
 * Removes read-only sessions from a pool. A session that began on a standby, or under `default_transaction_read_only`,
 * can stay read-only after new ones have become writable, and a busy pool would keep it forever.
 */
export class ReadOnlySessions {
  readonly #database: DatabaseLike;
  #seenAtMs = Number.NEGATIVE_INFINITY;
  #sweptAtMs = Number.NEGATIVE_INFINITY;
  #sweeping: Promise<boolean> | undefined;

  constructor(database: DatabaseLike) {
    this.#database = database;
  }

  /** Whether the pool's consumers have lately met a read-only session themselves. */
  get areRecent(): boolean {
    return performance.now() - this.#seenAtMs < recentMs;
  }

  /** Runs a statement of the consumer. If its session is read-only and the pool has a writable one, runs it again. */
  async avoid<Result>(run: () => Promise<Result>, signal?: AbortSignal): Promise<Result> {
    try {
      return await run();
    } catch (error) {
      if (!isReadOnlyError(error)) {
        throw error;
      }
      this.#seenAtMs = performance.now();
      if (signal?.aborted || !(await this.sweep(signal)) || signal?.aborted) {
        throw error;
      }
      return await run();
    }
  }

  /** Closes the idle sessions that are read-only, unless it has just done so. Returns whether it saw a writable one. */
  async sweep(signal?: AbortSignal): Promise<boolean> {
    if (performance.now() - this.#sweptAtMs >= sweepIntervalMs) {
      this.#sweeping ??= this.#visitAll(signal).finally(() => {
        this.#sweptAtMs = performance.now();
        this.#sweeping = undefined;
      });
    }
    return (await this.#sweeping) ?? false;
  }

  /** Holding the writable sessions makes the pool hand out the others. A new session shows that none is left. */
  async #visitAll(signal: AbortSignal | undefined): Promise<boolean> {
    const lend = lenderOf(this.#database, toConnection(this.#database) as Connection<unknown>);
    const size = poolSizeOf(this.#database) ?? assumedPoolSize;
    const startedAtMs = performance.now();
    const elapsedMs = (): number => performance.now() - startedAtMs;
    const held = new Semaphore(0);
    let hasWritable = false;
    for (let count = 0; lend !== undefined && count <= size && !signal?.aborted; count += 1) {
      const visit = this.#visit(lend, held);
      const timeoutMs: number = hasWritable ? holdTimeoutMs : sweepTimeoutMs - elapsedMs();
      const state = (await endsWithin(visit, timeoutMs)) ? await visit : undefined;
      hasWritable ||= state?.isWritable === true;
      const isNew = (state?.ageMs ?? Number.POSITIVE_INFINITY) < elapsedMs();
      if (state === undefined || isNew || elapsedMs() >= sweepTimeoutMs) {
        break;
      }
    }
    held.growTo(Number.POSITIVE_INFINITY);
    return hasWritable;
  }

  /** Resolves once a writable session is held or a read-only one is closed, and with undefined after a failure. */
  #visit(lend: Lender, held: Semaphore): Promise<SessionState | undefined> {
    return new Promise((resolve) => {
      let state: SessionState | undefined;
      const loan = lend(async (session) => {
        state = onlyResult(await call<SessionState>(session, describeStatement, []));
        if (!state.isWritable) {
          this.#seenAtMs = performance.now();
          return 'close';
        }
        resolve(state);
        await held.acquire();
        return 'keep';
      });
      const onEnd = (): void => resolve(state);
      backgroundOf(this.#database).track(loan).then(onEnd, onEnd);
    });
  }
}
