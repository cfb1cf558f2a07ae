import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, DatabaseError } from 'pg';
import { isConnectionFailure } from '../statements/sqlstate.ts';
import { MigrationError } from './migration-error.ts';

/**
 * Locks of migrations. A statement that changes a table waits until nobody uses the table, and later statements wait
 * behind it. So it waits for a short time only. Then the whole transaction is tried again, after a pause in which the
 * others go on.
 */

/** Any number that nobody else uses: "trunkline" in ASCII, cut to 63 bits. */
const migrationLock = '8390062851155749990';

/** Below `deadlock_timeout`, so that no transaction of an application becomes the victim of a deadlock. */
const lockWaitMs = 500;
/** Each fourth attempt waits beyond `deadlock_timeout`: PostgreSQL then ends an autovacuum that is in the way. */
const longWaitEvery = 4;
const pauseMs = 1_500;
const watchPauseMs = 100;
const turnPauseMs = 100;
const sayAfterMs = 5_000;
const longMs = 300;

/** These take about 45 seconds. */
export const lockAttempts = 20;

/** SQLSTATEs lock_not_available and deadlock_detected. */
function isLockConflict(error: unknown): boolean {
  return error instanceof DatabaseError && (error.code === '55P03' || error.code === '40P01');
}

async function waitShortly(client: Client, isLong: boolean): Promise<void> {
  await client.query(
    `select set_config(
      'lock_timeout',
      case when $2 then greatest($1, least(setting::integer + 100, 2000)) else $1 end || 'ms',
      true
    )
    from pg_settings
    where name = 'deadlock_timeout'`,
    [lockWaitMs, isLong],
  );
}

/** Waits until no other server brings the schema up to date. Each statement is short, so it must have an answer. */
export async function acquireMigrationLock(
  lockHolder: Client,
  log: (message: string) => void,
): Promise<void> {
  const startedAtMs = performance.now();
  let hasSaidSo = false;
  for (;;) {
    const { rows } = await lockHolder.query<{ is_taken: boolean }>(
      'select pg_try_advisory_xact_lock($1) as is_taken',
      [migrationLock],
    );
    if (rows[0]?.is_taken) {
      return;
    }
    if (!hasSaidSo && performance.now() - startedAtMs > sayAfterMs) {
      hasSaidSo = true;
      log('Another server is bringing the schema up to date. Waiting for it.');
    }
    await sleep(turnPauseMs);
  }
}

/**
 * Describes who has blocked a process for longer than statements of servers take. The start of another role's
 * transaction is hidden from a role without rights on it, so such a transaction is always among them.
 */
async function findHolders(observer: Client, pid: number): Promise<string[]> {
  // Without this the observer's transaction would see the same activities for ever.
  await observer.query('select pg_stat_clear_snapshot()');
  const { rows } = await observer.query<{ description: string }>(
    `select case
      when holder.pid = 0 then 'a prepared transaction'
      else format(
        'process %s (%s)',
        holder.pid,
        concat_ws(
          ', ',
          'application_name ' || nullif(activity.application_name, ''),
          'role ' || activity.usename,
          activity.state,
          'transaction open for ' || date_trunc('second', clock_timestamp() - activity.xact_start)
        )
      )
    end as description
    from (select distinct unnest(pg_blocking_pids($1)) as pid) as holder
    left join pg_stat_activity as activity on activity.pid = holder.pid
    where activity.xact_start is null or activity.xact_start < clock_timestamp() - interval '${longMs} milliseconds'
    order by holder.pid`,
    [pid],
  );
  return rows.map(({ description }) => description);
}

/**
 * Looks again and again who is in the way of a migration. Thereby it notices when the database does not answer any
 * more. A statement of the migration may take long, so it does not notice.
 */
export class MigrationWatch {
  /** Fails when the database does not answer any more. */
  readonly lost: Promise<never>;
  readonly #ended = new AbortController();
  readonly #observer: Client;
  #pid = 0;
  #holders: string[] = [];
  #running: Promise<void> = Promise.resolve();

  /** @param observer a connection whose statements have a time limit */
  constructor(observer: Client) {
    this.#observer = observer;
    this.lost = new Promise((_resolve, reject) => {
      this.#running = this.#run().catch(reject);
    });
  }

  /** From now on looks who blocks this process. */
  follow(pid: number): void {
    this.#pid = pid;
    this.#holders = [];
  }

  /** Returns who was found last. */
  get holders(): string {
    return this.#holders.join(' and ') || 'others';
  }

  async stop(): Promise<void> {
    this.#ended.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { signal } = this.#ended;
    while (!signal.aborted) {
      const pid = this.#pid;
      try {
        const found = await findHolders(this.#observer, pid);
        if (found.length > 0 && pid === this.#pid) {
          this.#holders = found;
        }
      } catch (error) {
        if (isConnectionFailure(error)) {
          throw error;
        }
        return;
      }
      await sleep(watchPauseMs, undefined, { signal }).catch(() => {});
    }
  }
}

/**
 * For a transaction on either connection. When nothing is heard of this process, the database ends the transaction.
 * PostgreSQL 17 and later have transaction_timeout.
 */
export const transactionSettings = `
  set local statement_timeout = 0;
  set local lock_timeout = 0;
  select set_config(name, '0', true) from pg_settings where name = 'transaction_timeout';
  set local idle_in_transaction_session_timeout = '15s'`;

/**
 * Runs a transaction again and again until it gets the locks that it needs.
 *
 * @throws {MigrationError} which names those who are in the way
 */
export async function inTransactionWithLocks(
  client: Client,
  watch: MigrationWatch,
  options: { attempts: number; log: (message: string) => void },
  work: () => Promise<void>,
): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    // The role or the database may have other defaults.
    await client.query(`begin isolation level read committed; ${transactionSettings}`);
    const { rows } = await client.query<{ pid: number }>('select pg_backend_pid() as pid');
    watch.follow(rows[0]?.pid ?? 0);
    let conflict: unknown;
    try {
      await waitShortly(client, attempt % longWaitEvery === 0);
      await work();
      await client.query('commit');
    } catch (error) {
      await client.query('rollback');
      if (!isLockConflict(error)) {
        throw error;
      }
      conflict = error;
    }
    const { holders } = watch;
    if (conflict === undefined) {
      return;
    }
    if (attempt >= options.attempts) {
      throw new MigrationError(
        `The schema cannot be brought up to date, because a table that has to change is in use by ${holders}. End that transaction, for example with pg_terminate_backend, or let it end, and start again. Nothing has been changed.`,
        { cause: conflict },
      );
    }
    if (attempt === 1) {
      options.log(
        `A table that has to change is in use by ${holders}. Trying again until it is free.`,
      );
    }
    await sleep(pauseMs);
  }
}
