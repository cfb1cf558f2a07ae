import { ownerOf, poolOf } from './identity.ts';

const stateByPool = new WeakMap<object, Map<unknown, unknown>>();

/** Returns the value that all users of a database's pool share under a key, and creates it on first use. */
export function perPool<Value>(database: object, key: string | object, create: () => Value): Value {
  const state = stateByPool.getOrInsertComputed(poolOf(database), () => new Map());
  // TypeORM has no pool until it is initialized, so its pool inherits the values from before.
  const inheritOrCreate = () => stateByPool.get(ownerOf(database))?.get(key) ?? create();
  return state.getOrInsertComputed(key, inheritOrCreate) as Value;
}
