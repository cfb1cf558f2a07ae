import { findInValue } from './find-in-value.ts';
import type { Issue, Validation } from './standard-schema.ts';

/** An unsafe integer has at least 16 digits. This skips fractions, and IDs that are strings. */
const longInteger = /(?<![\d."])\d{16}/;
const tokens = /\\.|"|\d[\d.eE+-]*/g;

const message =
  'The integer is too large for a JavaScript number, and has been rounded. Send it as a string, such as id::text in SQL.';

/** Returns the absolute values to which `JSON.parse` rounds the integers that it cannot represent. */
export function findRoundedIntegers(json: string): number[] {
  const rounded: number[] = [];
  let isInString = false;
  for (const [token] of longInteger.test(json) ? json.matchAll(tokens) : []) {
    if (token === '"') {
      isInString = !isInString;
    } else if (!isInString) {
      const digits = /^(\d{16,})(?:\.0+)?$/.exec(token)?.[1];
      if (digits !== undefined && isRounded(digits)) {
        rounded.push(Number(digits));
      }
    }
  }
  return rounded;
}

function isRounded(digits: string): boolean {
  const number = Number(digits);
  if (!Number.isFinite(number)) {
    return true;
  }
  // JSON.stringify writes only the digits that identify a number, and jsonb turns its exponent into zeros.
  const shortest = number.toExponential().replace(/\.|e.*/g, '');
  return BigInt(digits) !== BigInt(number) && digits !== shortest.padEnd(digits.length, '0');
}

/** Makes a result invalid if its value has one of the rounded integers. A schema may have dropped or converted them. */
export function refuseRounded<Output>(
  rounded: readonly number[],
  input: unknown,
  result: Validation<Output>,
): Validation<Output> {
  const numbers = new Set(rounded);
  const isRoundedValue = (part: unknown): boolean =>
    typeof part === 'number'
      ? numbers.has(Math.abs(part))
      : (typeof part === 'string' || typeof part === 'bigint') &&
        hasRoundedText(String(part), numbers);
  if (result.issues) {
    // A schema that demands a safe integer does not know the remedy.
    const advised = Array.from(result.issues, ({ message: text, path }) => ({
      message: isRoundedValue((path ?? []).reduce<unknown>(memberOf, input)) ? message : text,
      path,
    }));
    return { issues: advised };
  }
  const path = findInValue(result.value, isRoundedValue);
  return path === undefined ? result : { issues: [{ message, path }] };
}

function memberOf(parent: unknown, part: NonNullable<Issue['path']>[number]): unknown {
  return Object(parent)[typeof part === 'object' ? part.key : part];
}

/** A text that has the exact digits, as a copy of the ID in a string does, has not been rounded. */
function hasRoundedText(text: string, numbers: ReadonlySet<number>): boolean {
  return (text.match(/\d(?:\.\d+)?e\+\d+|\d{16,}/g) ?? []).some(
    (digits) => numbers.has(Number(digits)) && (digits.includes('e') || !isRounded(digits)),
  );
}
