import type { DatabaseLike } from './database.ts';
import type { Executor } from './executor.ts';

// What `DatabaseSource` needs from `Trunkline` and the adapters without adding to their public API.

/** The database that each `Trunkline` was constructed with. */
export const databaseKey: unique symbol = Symbol.for('trunkline.database');
const poolKey = Symbol.for('trunkline.pool');
const autocommitKey = Symbol.for('trunkline.autocommit');

export function databaseOf(trunkline: object): DatabaseLike {
  return Reflect.get(trunkline, databaseKey);
}

/** Properties for an adapter that name the object it wraps, so that two adapters are known to share a pool. */
export function pooledBy(owner: object): object {
  return { [poolKey]: owner };
}

export function poolOf(database: DatabaseLike): object {
  return Reflect.get(database, poolKey) ?? database;
}

/** Marks an executor as not being a transaction, which allows long polling on it. */
export function autocommit(executor: Executor): Executor {
  return Object.assign(executor, { [autocommitKey]: true });
}

export function isAutocommit(executor: object): boolean {
  return Object.hasOwn(executor, autocommitKey);
}
