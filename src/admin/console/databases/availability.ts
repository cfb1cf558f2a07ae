import type { Pool } from 'pg';
import { endsWithin } from '../../../core/timers.ts';
import type { Pools } from '../../../postgres/connections/pools.ts';
import { responseLimitMs } from '../../../postgres/statements/response-timeout.ts';
import { isConnectionFailure } from '../../../postgres/statements/sqlstate.ts';

/** A database that is down gets only this long to show that it is back, because every request waits for that. */
const recoveryLimitMs = 250;

interface Watched {
  probing: Pool;
  probe?: Promise<void> | undefined;
  /** Why the database is down, for as long as it is. */
  outage?: Error | undefined;
  /** By performance.now(). */
  missedAtMs?: number;
}

/**
 * Knows which of several databases the console cannot read. A page runs many statements, each of which would wait for
 * a frozen database until its timeout. So each request first probes the databases, and statements for one that has not
 * responded fail at once. The probe has a connection of its own, so a slow statement does not look like an outage.
 */
export class Availability {
  readonly #databases = new Map<string, Watched>();

  watch(name: string, { requests, polling }: Pools): void {
    const database: Watched = { probing: polling };
    this.#databases.set(name, database);
    refuseConnections(requests, () => {
      // The console also looks for access keys between requests, so the outage must be able to end without one.
      if (database.outage !== undefined) {
        void probe(database);
      }
      return database.outage;
    });
  }

  isDown(name: string): boolean {
    return this.#databases.get(name)?.outage !== undefined;
  }

  /** Notes that an answer lacks a database. */
  noteMissing(name: string): void {
    const database = this.#databases.get(name);
    if (database !== undefined) {
      database.missedAtMs = performance.now();
    }
  }

  /**
   * Probes the databases, and returns a function that names those that have been missing since. Requests share
   * statements, so a read that fails counts for all requests that are running.
   */
  async check(): Promise<() => string[]> {
    const startedAtMs = performance.now();
    const all = [...this.#databases];
    await Promise.all(all.map(([, database]) => probe(database)));
    return () =>
      all.filter(([, { missedAtMs = -1 }]) => missedAtMs >= startedAtMs).map(([name]) => name);
  }
}

async function probe(database: Watched): Promise<void> {
  database.probe ??= database.probing
    .query('select')
    .then(
      () => undefined,
      // A database that refuses only this connection, as when it has none left, may still serve the others.
      (error: Error) => (isConnectionFailure(error) ? error : undefined),
    )
    .then((outage) => {
      database.outage = outage;
      database.probe = undefined;
    });
  if (!(await endsWithin(database.probe, database.outage ? recoveryLimitMs : responseLimitMs))) {
    // This is how pg words it.
    database.outage ??= new Error('timeout expired');
  }
  if (database.outage !== undefined) {
    database.missedAtMs = performance.now();
  }
}

/** Every statement of a pool passes through `connect`, which `query` calls with a callback. */
function refuseConnections(pool: Pool, findReason: () => Error | undefined): void {
  const connect: (callback?: (error: Error) => void) => unknown = pool.connect.bind(pool) as never;
  Object.assign(pool, {
    connect(callback?: (error: Error) => void): unknown {
      const reason = findReason();
      if (reason === undefined) {
        return connect(callback);
      }
      return callback ? callback(reason) : Promise.reject(reason);
    },
  });
}
