import type { Executor } from '../../core/executor.ts';
import { perPool } from '../../core/pools/per-pool.ts';
import { guardOf, withGuard } from '../../core/rollback-guard.ts';
import { columnCount } from './statements.ts';

type Rows = Awaited<ReturnType<Executor['query']>>;

const procedure = 'trunkline._run_read_committed';
/** Neither JSON nor a message ID, so no statement returns it. */
const notRun = 'not run';

const mayRunDirectly = `current_setting('transaction_isolation') = 'read committed'`;

/** The isolation level to which the pool's sessions were last seen to default. */
function sessionsOf(database: object): { level: string } {
  return perPool(database, 'isolation', () => ({ level: 'read committed' }));
}

export function defaultsToReadCommitted(database: object): boolean {
  return sessionsOf(database).level === 'read committed';
}

/**
 * Runs statements under read committed, unless the executor turns out to be in a transaction, which keeps its level.
 *
 * Each statement checks the level itself and does nothing at another one, so read committed sessions pay no round trip.
 * For other sessions it is repeated through a procedure, which later statements then call directly.
 */
export function readCommitted(executor: Executor, database: object): Executor {
  return {
    async query(text, values) {
      if (defaultsToReadCommitted(database)) {
        const response = await executor.query(guarded(text), values);
        if (firstValue(response) !== notRun) {
          return response;
        }
      }
      const list = values.map((_, index) => `$${index + 2}::text`).join(', ');
      const response = await executor.query(
        `/* read committed */ call ${procedure}($1::text, array[${list}]::text[], null)`,
        withGuard([text, ...values], guardOf(values)),
      );
      const { rows, level } = JSON.parse(String(firstValue(response)));
      sessionsOf(database).level = level;
      return { rows: rows ?? [] };
    },
  };
}

/** PostgreSQL evaluates a condition that refers to no column first, and skips the query if it is false. */
function guarded(text: string): string {
  return `select * from (${text}) as guarded where ${mayRunDirectly}
union all select '${notRun}'${', null'.repeat(columnCount(text) - 1)} where not ${mayRunDirectly}`;
}

/** Drivers may rename columns, and an object that is no executor may return anything. */
function firstValue(response: Rows | undefined): unknown {
  return Object.values(response?.rows?.[0] ?? {})[0];
}
