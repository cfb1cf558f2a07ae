// An `await` starts and waits for a promise, but passes over other values that stand for work.

/** Effect's types for a result are Effects too, and a promise of one has done its work. */
const effectResults = new Set<unknown>(['Success', 'Some', 'None', 'Left', 'Right']);

/**
 * Waits for the promises of a returned array, as postgres.js's `begin` does, and returns their results. Queries that
 * run only when they are awaited would otherwise be lost.
 *
 * @param value what a callback of the application has resolved to
 * @param refuse makes the error for work that has not started, from a description with advice
 */
export async function finishWork(
  value: unknown,
  refuse: (description: string) => Error,
): Promise<unknown> {
  const hasPromises = Array.isArray(value) && value.some((item) => hasMethod(item, 'then'));
  const result = hasPromises ? await Promise.all(value) : value;
  for (const item of Array.isArray(result) ? result : [result]) {
    const description = describeUnstarted(item);
    if (description !== undefined) {
      throw refuse(description);
    }
  }
  return result;
}

/** Recognizes the values by their shape, because the library depends on none of their packages. */
export function describeUnstarted(value: unknown): string | undefined {
  if (typeof value !== 'object' || value === null) {
    return undefined;
  }
  const observable = Reflect.get(Symbol, 'observable') ?? '@@observable';
  if (hasMethod(value, 'subscribe') && (observable in value || hasMethod(value, 'pipe'))) {
    return 'an Observable, to which nothing subscribes. Return lastValueFrom(observable) instead.';
  }
  if ('~effect/Effect' in value || Symbol.for('effect/Effect') in value) {
    return effectResults.has(Reflect.get(value, '_tag'))
      ? undefined
      : 'an Effect, which nothing runs. Return Effect.runPromise(effect) instead.';
  }
  if ('~effect/Stream' in value || Symbol.for('effect/Stream') in value) {
    return "an Effect's Stream, which nothing runs. Return Effect.runPromise(Stream.runDrain(stream)) instead.";
  }
  if (hasMethod(value, 'next') && hasMethod(value, 'throw')) {
    return 'a generator, which nothing iterates. Use an async function instead.';
  }
  if (hasMethod(value, 'execute') && ('toOperationNode' in value || 'getQuery' in value)) {
    return 'a query builder, which nothing executes. Return query.execute() instead.';
  }
  return undefined;
}

/** Some proxies, such as Chai's assertions, throw when an unknown property is read. */
function hasMethod(value: unknown, name: string): boolean {
  return name in Object(value) && typeof Object(value)[name] === 'function';
}
