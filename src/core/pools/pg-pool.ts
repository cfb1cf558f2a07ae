import { types } from 'node:util';

const ownListenerKey = Symbol.for('trunkline.listener');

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
