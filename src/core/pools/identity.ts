import { isPgPool } from './pg-pool.ts';

const ownerKey = Symbol.for('trunkline.pool');
const driverPoolKey = Symbol.for('trunkline.driverPool');
const sizeKey = Symbol.for('trunkline.poolSize');
const transactionKey = Symbol.for('trunkline.transaction');

interface AdapterDetails {
  driverPool?: () => unknown;
  size?: () => unknown;
  /** Sequelize passes its transaction separately from the object that the adapter wraps. */
  transaction?: unknown;
}

/** Properties for an adapter that name the object it wraps, so that a shared pool or transaction is recognized. */
export function pooledBy(
  owner: object,
  { driverPool, size, transaction }: AdapterDetails = {},
): object {
  return {
    [ownerKey]: owner,
    [driverPoolKey]: driverPool,
    [sizeKey]: size,
    [transactionKey]: transaction,
  };
}

/** Returns the client's own object for a transaction that may be wrapped in an adapter. */
export function nativeTransactionOf(transaction: object): object {
  return Reflect.get(transaction, transactionKey) ?? ownerOf(transaction);
}

/** Returns the most connections that an adapter's pool opens, if its ORM reveals that. */
export function poolSizeOf(database: object): number | undefined {
  const pool = poolOf(database);
  const size = Number(isPgPool(pool) ? pool.options.max : Reflect.get(database, sizeKey)?.());
  return size >= 1 ? size : undefined;
}

/** Gives `poolSizeOf` its answer for a database that does not reveal it. */
export function declareSize(database: object, size: () => unknown): void {
  Object.defineProperty(database, sizeKey, { value: size, configurable: true });
}

export function ownerOf(database: object): object {
  return Reflect.get(database, ownerKey) ?? database;
}

/** Identifies a pool: by the `pg` Pool if an ORM exposes it, otherwise by the object that an adapter wraps. */
export function poolOf(database: object): object {
  const driverPool = Reflect.get(database, driverPoolKey)?.();
  return driverPool && isPgPool(driverPool) ? driverPool : ownerOf(database);
}
