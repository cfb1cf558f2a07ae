import { types } from 'node:util';

const ownerKey = Symbol.for('trunkline.pool');
const driverPoolKey = Symbol.for('trunkline.driverPool');
const sizeKey = Symbol.for('trunkline.poolSize');
const transactionKey = Symbol.for('trunkline.transaction');
const ownListenerKey = Symbol.for('trunkline.listener');

const overflowOptions = {
  max: 1,
  min: 0,
  connectionTimeoutMillis: 5_000,
  idleTimeoutMillis: 1_000,
  allowExitOnIdle: true,
};

export interface Client extends NodeJS.EventEmitter {
  processID?: unknown;
  query(
    statement: string | object,
    values?: readonly unknown[],
  ): Promise<{ rows: Record<string, unknown>[] }>;
  release(destroy?: Error | boolean): void;
  end(): Promise<void>;
  getTransactionStatus?(): string | null;
  unref?(): void;
}

export interface Pool extends NodeJS.EventEmitter {
  options: { max: number; password?: unknown; connectionTimeoutMillis?: unknown };
  Client?: new (options: object) => object;
  totalCount: number;
  idleCount: number;
  waitingCount: number;
  ending: boolean;
  connect(): Promise<Client>;
  end(): Promise<void>;
}

export function isPgPool(database: object): database is Pool {
  const { options, totalCount }: Partial<Pool> = database;
  return typeof totalCount === 'number' && typeof options?.max === 'number';
}

/** Whether a checkout would have to wait for another to end. */
export function isFull(pool: Pool): boolean {
  return pool.totalCount - pool.idleCount + pool.waitingCount >= pool.options.max;
}

/**
 * Whether one checkout may serve several callers. An application that wraps the pool, replaces its methods or listens
 * to checkouts may give each caller its own database, role or transaction.
 */
export function isPlainPool(pool: Pool): boolean {
  return (
    hasOriginal(pool, 'query') &&
    hasOriginal(pool, 'connect') &&
    pool.listenerCount('release') === 0 &&
    pool.listeners('acquire').every((listener) => ownListenerKey in listener)
  );
}

/** Whether the method is the one that `pg` defines. */
export function hasOriginal(pool: object, method: 'query' | 'connect'): boolean {
  let base = Object.getPrototypeOf(pool);
  while (base !== null && !Object.hasOwn(base, '_pulseQueue')) {
    base = Object.getPrototypeOf(base);
  }
  return (
    !types.isProxy(pool) &&
    Reflect.get(pool, method) === base?.[method] &&
    // A function that was assigned to the prototype does not have a method's syntax.
    String(base?.[method]).startsWith(method)
  );
}

/** Listens to checkouts in a way that {@link isPlainPool} ignores. */
export function onCheckout(pool: Pool, listener: () => void): void {
  pool.on('acquire', Object.assign(listener, { [ownListenerKey]: true }));
}

/** Returns a pool of one extra connection with the same settings, which closes when it is idle. */
export function overflowFor(pool: Pool): Pool {
  // The password is not enumerable.
  const options = { ...pool.options, password: pool.options.password, ...overflowOptions };
  const overflow: Pool = Reflect.construct(pool.constructor, [options]);
  // Applications set up their sessions in this event, for example with SET ROLE.
  overflow.on('connect', (client) => pool.emit('connect', client));
  // An idle connection that breaks is replaced on demand.
  overflow.on('error', () => {});
  return overflow;
}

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

const stateByPool = new WeakMap<object, Map<unknown, unknown>>();

/** Returns the value that all users of a database's pool share under a key, and creates it on first use. */
export function perPool<Value>(database: object, key: string | object, create: () => Value): Value {
  const state = stateByPool.getOrInsertComputed(poolOf(database), () => new Map());
  // TypeORM has no pool until it is initialized, so its pool inherits the values from before.
  const inheritOrCreate = () => stateByPool.get(ownerOf(database))?.get(key) ?? create();
  return state.getOrInsertComputed(key, inheritOrCreate) as Value;
}
