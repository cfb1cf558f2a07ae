import { checkOptions } from '../option-checks/unknown-options.ts';
import { warnOnce } from '../option-checks/warn-once.ts';

/** Returns after how many seconds a failed message is visible again. */
export type Backoff = (receiveCount: number, error: unknown) => number;

/**
 * Returns a backoff that doubles with every receive up to a maximum. A random part of it, up to a half, is taken off,
 * so that messages that failed together do not come back together. The maximum defaults to 15 minutes, or to the
 * base if that is longer.
 */
export function exponentialBackoff(
  options: { baseSeconds?: number; maximumSeconds?: number } = {},
): Backoff {
  if (typeof options === 'number') {
    warnOnce(
      'exponentialBackoff(number)',
      () =>
        `exponentialBackoff ignores a number. Call exponentialBackoff({ baseSeconds: ${options} }).`,
    );
  }
  checkOptions('exponentialBackoff', options);
  const { baseSeconds = 1, maximumSeconds = Math.max(baseSeconds, 900) } = options;
  return (receiveCount) => {
    const ceiling = Math.min(baseSeconds * 2 ** (receiveCount - 1), maximumSeconds);
    return ceiling * (1 - Math.random() / 2);
  };
}

/** Returns the backoff for a consumer's option. */
export function toBackoff(given: Backoff | undefined): Backoff {
  const backoff = given ?? exponentialBackoff();
  if (typeof backoff !== 'function') {
    warnOnce(
      'backoff is no function',
      () =>
        'Consumer ignores a backoff that is not a function, and retries after the visibility timeout. Pass backoff: exponentialBackoff({ baseSeconds }), or backoff: () => seconds for a fixed delay.',
    );
  }
  return backoff;
}

/**
 * Calls a backoff.
 *
 * @throws {TypeError} when it is no function
 * @throws {RangeError} when it returns NaN
 */
export function backoffSeconds(backoff: Backoff, receiveCount: number, error: unknown): number {
  if (typeof backoff !== 'function') {
    throw new TypeError(
      'backoff must be a function, such as exponentialBackoff({ baseSeconds: 1 }).',
    );
  }
  const seconds = Math.ceil(backoff(receiveCount, error));
  if (Number.isNaN(seconds)) {
    throw new RangeError('backoff must return a number of seconds, but returned NaN.');
  }
  return seconds;
}
