import { EventEmitter } from 'node:events';
import { endReason } from './driver.ts';

/**
 * Returns a client for one transaction. The pool lends the real one to the next caller, whose transaction a late
 * statement would join. A replacement of `query` stays with this object, or it would outlast the check that it wraps.
 */
export function lentUntil<Client extends { query(...values: never[]): unknown }>(
  hasEnded: () => boolean,
  client: Client,
): Client {
  const query = (...values: unknown[]): unknown =>
    hasEnded() ? refuse(values) : Reflect.apply(client.query, client, values);
  const own = { query };
  const holderOf = (key: PropertyKey): object => (key === 'query' ? own : client);
  // Private members need the real client as `this`. Its statements are not checked, so the method's call is.
  const apply = (method: () => unknown, _this: unknown, values: unknown[]): unknown => {
    if (hasEnded()) {
      throw new Error(endReason);
    }
    const result: unknown = Reflect.apply(method, client, values);
    return result === client ? lent : result;
  };
  const lent: Client = new Proxy(client, {
    get(_client, key) {
      const value: unknown = Reflect.get(holderOf(key), key);
      return typeof value === 'function' && key !== 'query' && isOfSubclass(client, key)
        ? new Proxy(value, { apply })
        : value;
    },
    set: (_client, key, value) => Reflect.set(holderOf(key), key, value),
    getOwnPropertyDescriptor: (_client, key) =>
      Reflect.getOwnPropertyDescriptor(holderOf(key), key),
    defineProperty: (_client, key, given) => Reflect.defineProperty(holderOf(key), key, given),
    deleteProperty: (_client, key) =>
      key === 'query'
        ? Reflect.defineProperty(own, key, { value: query, writable: true })
        : Reflect.deleteProperty(client, key),
  });
  return lent;
}

/** Whether a method comes from a class that the application has derived from the client of `pg`. */
function isOfSubclass(client: object, key: PropertyKey): boolean {
  let base = Object.getPrototypeOf(client);
  while (base !== null && !Object.hasOwn(base, '_pulseQueryQueue')) {
    base = Object.getPrototypeOf(base);
  }
  return (
    key !== 'constructor' &&
    !Object.hasOwn(client, key) &&
    Reflect.get(client, key) !== Reflect.get(base ?? EventEmitter.prototype, key)
  );
}

/** Fails a call of `query` where its caller looks for the error. */
function refuse(values: unknown[]): unknown {
  const error = new Error(endReason);
  const callback = values.at(-1);
  if (typeof callback === 'function') {
    return process.nextTick(callback, error);
  }
  // The caller of a cursor or a stream expects no promise.
  if (Object(values[0]).submit !== undefined) {
    throw error;
  }
  return Promise.reject(error);
}
