import type { Executor } from './executor.ts';

// What `DatabaseSource` needs from the adapters without adding to their public API.

const poolKey = Symbol.for('trunkline.pool');
const driverPoolKey = Symbol.for('trunkline.driverPool');
const autocommitKey = Symbol.for('trunkline.autocommit');

/** Properties for an adapter that name the object it wraps, so that two adapters are known to share a pool. */
export function pooledBy(owner: object, driverPool?: () => unknown): object {
  return { [poolKey]: owner, [driverPoolKey]: driverPool };
}

/** Returns the driver's pool underneath an adapter, if the ORM exposes it. */
export function driverPoolOf(database: object): object {
  return Reflect.get(database, driverPoolKey)?.() ?? database;
}

export function poolOf(database: object): object {
  return Reflect.get(database, poolKey) ?? database;
}

/** Marks an executor as not being a transaction, which allows long polling on it. */
export function autocommit(executor: Executor): Executor {
  return Object.assign(executor, { [autocommitKey]: true });
}

export function isAutocommit(executor: object): boolean {
  return Object.hasOwn(executor, autocommitKey);
}
