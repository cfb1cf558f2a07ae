import { adapterFor } from './drivers.ts';

/**
 * Rejects anything but an executor before a statement runs. TypeORM has a `query` method too, which would store the
 * message and only then fail on the shape of the result.
 */
export function requireExecutor(given: unknown, advice: string): void {
  const object: { query?: unknown } = Object(given);
  const adapter = adapterFor(object);
  if (adapter !== undefined) {
    throw new TypeError(`Wrap this ${adapter.library} object in its adapter: ${adapter.call}.`);
  }
  if (typeof object.query !== 'function') {
    throw new TypeError(
      `Expected a pg pool or client, a Kysely instance or transaction, or an object with a query(text, values) method. ${advice}`,
    );
  }
}

/** Whether a value can run statements, with or without an adapter. `executeSql` is the method of pg-boss's `db`. */
export function isConnection(given: unknown): boolean {
  const object = Object(given);
  if (object !== given) {
    return false;
  }
  // Data may happen to have the marks of a library, but not as methods.
  const methods = [
    'query',
    'executeQuery',
    'executeSql',
    ...(adapterFor(object)?.marks.flat() ?? []),
  ];
  return methods.some((name) => typeof object[name] === 'function');
}

/** Returns the library of an object that needs an adapter. */
export function libraryOf(given: unknown): string | undefined {
  return adapterFor(Object(given))?.library;
}
