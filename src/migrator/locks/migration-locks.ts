import { setTimeout as sleep } from 'node:timers/promises';
import type { Client, QueryResult } from 'pg';
import { MigrationError } from '../../postgres/migration-error.ts';
import { isDatabaseError } from '../../postgres/statements/is-database-error.ts';
import { isConnectionFailure } from '../../postgres/statements/sqlstate.ts';
import { type MigrationConnection, migratorName } from '../migration-connection.ts';
import type { MigrationPlan } from '../migration-plan.ts';
import { describeProcess } from './describe-process.ts';
import { findRelations } from './relation-locks.ts';

/**
 * Locks of migrations. A statement that changes a table waits until nobody uses the table, and later statements wait
 * behind it. So it waits for a short time only. Then the whole transaction is tried again, after a pause in which the
 * others go on. No pause is inside a transaction, where it would pin a pooler's connection.
 */

/** Any number that nobody else uses: "trunkline" in ASCII, cut to 63 bits. Every release takes the same lock. */
export const migrationLock = '8390062851155749990';

/** Below `deadlock_timeout`, so that no transaction of an application becomes the victim of a deadlock. */
const lockWaitMs = 500;
/** Each fourth attempt waits beyond `deadlock_timeout`: PostgreSQL then ends an autovacuum that is in the way. */
const longWaitEvery = 4;
const pauseMs = 1_500;
const turnPauseMs = 100;
const sayAfterMs = 5_000;
const holderCheckMs = 1_000;
const longMs = 300;

/** These take about 45 seconds. */
export const lockAttempts = 20;

type Log = (message: string) => void;

/** SQLSTATEs lock_not_available and deadlock_detected. */
export function isLockConflict(error: unknown): boolean {
  return isDatabaseError(error) && (error.code === '55P03' || error.code === '40P01');
}

/** An expression for the longer `lock_timeout`. */
export const longLockWait: string = `(
    select greatest(${lockWaitMs}, least(setting::integer + 100, 2000))::text from pg_settings where name = 'deadlock_timeout'
  )`;

async function waitShortly(client: Client, isLong: boolean): Promise<void> {
  await client.query(
    `select set_config('lock_timeout', ${isLong ? longLockWait : `'${lockWaitMs}'`}, true)`,
  );
}

/**
 * Describes the holder of the migration lock if it has been idle in its transaction for a while. Another migrator is
 * left out, because it is merely slow, and has an idle timeout.
 */
async function describeIdleHolder(client: Client): Promise<string | undefined> {
  try {
    // A role that was taken with SET ROLE cannot see the other sessions of its login.
    const results: unknown = await client.query(
      `set local role none;
      select ${describeProcess('holder.pid')} as description
      from pg_stat_activity as holder
      join pg_locks as lock on lock.pid = holder.pid and lock.database = holder.datid
      where holder.datname = current_database()
        and holder.state like 'idle in transaction%'
        and holder.state_change <= clock_timestamp() - interval '${sayAfterMs} ms'
        and holder.application_name <> '${migratorName}'
        and lock.locktype = 'advisory'
        and lock.objsubid = 1
        and (lock.classid::bigint << 32 | lock.objid::bigint) = ${migrationLock}`,
    );
    return (results as QueryResult<{ description: string }>[])[1]?.rows[0]?.description;
  } catch (error) {
    if (isConnectionFailure(error)) {
      throw error;
    }
    // The role may not be allowed to read pg_locks.
    return undefined;
  }
}

/** Begins a transaction that holds the migration lock. Returns whether it had to wait for another migrator. */
async function beginTurn(connection: MigrationConnection, log: Log): Promise<boolean> {
  let reportAtMs = performance.now() + sayAfterMs;
  for (let hasWaited = false; ; hasWaited = true) {
    await connection.begin();
    const { rows } = await connection.client.query<{ is_taken: boolean }>(
      'select pg_try_advisory_xact_lock($1) as is_taken',
      [migrationLock],
    );
    if (rows[0]?.is_taken) {
      return hasWaited;
    }
    await connection.client.query('rollback');
    if (performance.now() > reportAtMs) {
      log('Another server is migrating the schema. Waiting for it.');
      const holder = await describeIdleHolder(connection.client);
      if (holder !== undefined) {
        log(
          `Warning: The migration is waiting for ${holder}, which holds the migration lock. If your migration tool has run Trunkline's SQL script in that transaction and is waiting for this call, neither can finish. Call migrate() after the tool's migrations have committed.`,
        );
      }
      reportAtMs = holder === undefined ? performance.now() + holderCheckMs : Infinity;
    }
    await sleep(turnPauseMs);
  }
}

/** Describes the transactions that have locked these relations, or without any, one of Trunkline's. */
async function findHolders(client: Client, relations: number[]): Promise<Map<string, string>> {
  const { rows } = await client.query<{ transaction: string; description: string }>(
    `select distinct on (holder.pid, holder.virtualtransaction)
      holder.virtualtransaction as transaction,
      ${describeProcess('holder.pid')} as description
    from pg_locks as holder
    join pg_database as database on database.oid = holder.database and database.datname = current_database()
    join pg_class as relation on relation.oid = holder.relation
    where holder.granted
      and holder.mode <> 'SIReadLock'
      and relation.relnamespace = to_regnamespace('trunkline')
      and (cardinality($1::oid[]) = 0 or relation.oid = any ($1))
    order by holder.pid, holder.virtualtransaction`,
    [relations],
  );
  return new Map(rows.map(({ transaction, description }) => [transaction, description]));
}

/** Names those who are in the way. It looks twice, to leave out the requests that were waiting behind the attempt. */
async function describeBlockers(client: Client, plan: MigrationPlan | undefined): Promise<string> {
  try {
    const relations = plan === undefined ? [] : await findRelations(client, plan);
    const before = await findHolders(client, relations);
    await sleep(longMs);
    const lasting = [...(await findHolders(client, relations))].filter(([id]) => before.has(id));
    return lasting.map(([, description]) => description).join(' and ') || 'others';
  } catch (error) {
    if (isConnectionFailure(error)) {
      throw error;
    }
    // The role may not be allowed to read pg_locks.
    return 'others';
  }
}

interface Steps<Result> {
  plan(): Promise<MigrationPlan | undefined>;
  apply(plan: MigrationPlan): Promise<Result>;
}

/**
 * Plans and applies a migration in one transaction under the migration lock, again and again until it gets the other
 * locks that it needs. Returns undefined if there is no plan.
 *
 * @throws {MigrationError} which names those who are in the way
 */
export async function inTransactionWithLocks<Result>(
  connection: MigrationConnection,
  { attempts, log }: { attempts: number; log: Log },
  steps: Steps<Result>,
): Promise<Result | undefined> {
  const { client } = connection;
  let hasSaidSo = false;
  for (let attempt = 1; ; attempt += 1) {
    const hasWaited = await beginTurn(connection, log);
    const isLast = attempt >= attempts;
    let plan: MigrationPlan | undefined;
    try {
      await waitShortly(client, attempt % longWaitEvery === 0);
      plan = await steps.plan();
      // If work remains after another migrator's turn, its attempt has probably failed. Sharing its pause keeps
      // several servers from blocking requests one after another.
      if (!(plan?.isDue && hasWaited) || isLast) {
        const result = plan && (await steps.apply(plan));
        await client.query('commit');
        return result;
      }
      await client.query('rollback');
    } catch (error) {
      if (!isConnectionFailure(error)) {
        await client.query('rollback');
      }
      if (!isLockConflict(error)) {
        throw error;
      }
      if (isLast) {
        throw new MigrationError(
          `The schema cannot be migrated, because a table that has to change is in use by ${await describeBlockers(client, plan)}. Wait for that transaction or end it, for example with pg_terminate_backend, and try again. The schema keeps its version.`,
          { cause: error },
        );
      }
      if (!hasSaidSo) {
        hasSaidSo = true;
        log(
          `A table that has to change is in use by ${await describeBlockers(client, plan)}. Trying again until it is free.`,
        );
      }
    }
    await sleep(pauseMs);
  }
}
