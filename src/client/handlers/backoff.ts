import { requireBetween } from '../../core/number-range.ts';
import { checkOptions } from '../../core/options/check-options.ts';
import { type OptionTable, seconds } from '../../core/options/option-types.ts';

/** Returns after how many seconds a failed message is visible again. */
export type Backoff = (receiveCount: number, error: unknown) => number;

const backoffOptions: OptionTable<Parameters<typeof exponentialBackoff>[0]> = {
  baseSeconds: seconds,
  maximumSeconds: seconds,
};

/**
 * Returns a backoff that doubles with every receive up to a maximum. A random part of it, up to a half, is taken off,
 * so that messages that failed together do not come back together. The maximum defaults to 15 minutes, or to the
 * base if that is longer.
 */
export function exponentialBackoff(
  options: { baseSeconds?: number; maximumSeconds?: number } = {},
): Backoff {
  checkOptions('exponentialBackoff', options, backoffOptions);
  const { baseSeconds = 1, maximumSeconds = Math.max(baseSeconds, 900) } = options;
  requireBetween('baseSeconds', baseSeconds, 0, Infinity);
  requireBetween('maximumSeconds', maximumSeconds, 0, Infinity);
  return (receiveCount) => {
    const ceiling = Math.min(baseSeconds * 2 ** (receiveCount - 1), maximumSeconds);
    return ceiling * (1 - Math.random() / 2);
  };
}

/**
 * Calls a backoff.
 *
 * @throws {RangeError} when it returns NaN
 */
export function backoffSeconds(backoff: Backoff, receiveCount: number, error: unknown): number {
  const delaySeconds = Math.ceil(backoff(receiveCount, error));
  if (Number.isNaN(delaySeconds)) {
    throw new RangeError('backoff must return a number of seconds, but returned NaN.');
  }
  return delaySeconds;
}
