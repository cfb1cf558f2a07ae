import { inspect } from 'node:util';
import { withoutForbiddenCharacters } from '../../sqs/text.ts';
import { isDrizzleWrapper, plainMessageOf, withoutParameters } from './orm-messages.ts';

const maxCauses = 3;
const maxFailedDisposals = 10;

/** Enough UTF-16 code units for the 1,024 characters that the database keeps. */
const maxLength = 2_048;

/** Describes whatever a handler threw, with its causes on further lines. Never throws, and is never empty. */
export function describeError(thrown: unknown): string {
  return withoutForbiddenCharacters(describe(thrown, 0).slice(0, maxLength));
}

/** Returns the lines that `describeError` adds for the causes of an error, each after a line break. Never throws. */
export function describeCauses(thrown: unknown): string {
  try {
    const { cause } = Object(thrown);
    const lines = cause === undefined ? '' : `\nCaused by: ${describe(cause, 1)}`;
    return withoutForbiddenCharacters(lines.slice(0, maxLength));
  } catch {
    return '';
  }
}

function describe(thrown: unknown, depth: number): string {
  try {
    const firstError: unknown = thrown instanceof AggregateError ? thrown.errors[0] : undefined;
    const { name, message, code, cause = firstError } = Object(thrown);
    if (typeof message !== 'string') {
      // Nested values stay hidden: a thrown HTTP response has credentials in its headers.
      return (
        (typeof thrown === 'string' && withoutParameters(thrown)) ||
        inspect(thrown, { depth: 0, breakLength: Infinity })
      );
    }
    if (depth < maxCauses && isSuppressedError(thrown)) {
      return describeSuppressed(thrown, depth + 1);
    }
    if (cause && depth < maxCauses && isDrizzleWrapper(message)) {
      return describe(cause, depth + 1);
    }
    const type = typeof name === 'string' && name.toLowerCase() !== 'error' ? name : '';
    // A failed connection is an AggregateError with a code and no message.
    const summary =
      [type, plainMessageOf(Object(thrown)) || code].filter(Boolean).join(': ') || 'Error';
    return cause === undefined || depth === maxCauses
      ? summary
      : `${summary}\nCaused by: ${describe(cause, depth + 1)}`;
  } catch {
    return 'The handler threw a value that cannot be read.';
  }
}

/** Compilers and other realms have classes of their own for it. */
function isSuppressedError(thrown: unknown): thrown is { error: unknown; suppressed: unknown } {
  return Object(thrown).name === 'SuppressedError' && 'suppressed' in Object(thrown);
}

/** Each failed disposal of a `using` wraps the error before it. That of the work itself says most, so it comes first. */
function describeSuppressed(thrown: unknown, depth: number): string {
  const lines: string[] = [];
  let earlier = thrown;
  while (isSuppressedError(earlier) && lines.length < maxFailedDisposals) {
    lines.unshift(`Disposal also failed: ${describe(earlier.error, depth)}`);
    earlier = earlier.suppressed;
  }
  return [describe(earlier, depth), ...lines].join('\n');
}
