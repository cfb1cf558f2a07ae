import type { LambdaHandler } from './events.ts';

/** White space and comments. */
const gap = String.raw`(?:\s|/\*(?:[^*]|\*(?!/))*\*/|//.*\n)*`;
const parameterList = String.raw`\(${gap}(?:[\w$]+|${destructuring(5)})${gap}(?:,${gap})?\)`;
const arrow = new RegExp(String.raw`^(?:[\w$]+|${parameterList})${gap}=>`);
const functionOrMethod = new RegExp(String.raw`^[\w$#\s]+${parameterList}${gap}\{`);

/** A regular expression cannot count braces, so this nests a pattern for each level. */
function destructuring(levels: number): string {
  return String.raw`\{(?:[^{}]${levels > 1 ? `|${destructuring(levels - 1)}` : ''})*\}`;
}

/**
 * Whether a handler's source shows that it cannot reach the callback. Its `length` does not, because that omits rest and
 * default parameters. Any doubt, as about a bound function, makes the consumer wait for the callback, which loses nothing.
 */
export function takesOnlyEvent(handler: LambdaHandler): boolean {
  const source = Function.prototype.toString.call(handler);
  return arrow.test(source) || (functionOrMethod.test(source) && !/\barguments\b/.test(source));
}
