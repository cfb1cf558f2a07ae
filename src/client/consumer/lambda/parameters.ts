import type { LambdaHandler } from './events.ts';

/** A name, or a destructuring of up to two levels. */
const parameter = String.raw`(?:[\w$]+|\{(?:[^{}]|\{[^{}]*\})*\})`;
const arrow = new RegExp(String.raw`^(?:[\w$]+|\(\s*${parameter}\s*,?\s*\))\s*=>`);
const functionOrMethod = new RegExp(String.raw`^[\w$#\s]+\(\s*${parameter}\s*,?\s*\)\s*\{`);

/**
 * Whether a handler's source shows that it cannot reach the callback. Its `length` does not, because that omits rest and
 * default parameters. Any doubt, as about a bound function, makes the consumer wait for the callback, which loses nothing.
 */
export function takesOnlyEvent(handler: LambdaHandler): boolean {
  const source = Function.prototype.toString.call(handler);
  return arrow.test(source) || (functionOrMethod.test(source) && !/\barguments\b/.test(source));
}
