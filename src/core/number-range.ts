import { inspect } from 'node:util';

/** @throws {RangeError} naming the option, for a value out of the range and for NaN */
export function requireBetween(
  name: string,
  value: number,
  minimum: number,
  maximum: number,
  unit = '',
): number {
  if (!(value >= minimum && value <= maximum)) {
    throw new RangeError(
      `${name} must be from ${minimum} to ${maximum}${unit && ` ${unit}`}, but is ${show(value)}.`,
    );
  }
  return value;
}

/**
 * Checks a number that goes to the database in JSON. JSON turns NaN and infinities into null, which the database would
 * take for a value that was not given.
 *
 * @throws {RangeError} naming the option
 */
export function requireFinite(name: string, value: number): number {
  if (!Number.isFinite(value)) {
    throw new RangeError(`${name} must be a finite number, but is ${show(value)}.`);
  }
  return value;
}

/** Without quotes, a string of digits would look like the number that is asked for. */
export function show(value: unknown): string {
  if (typeof value === 'string') {
    return `the string '${value}'`;
  }
  return typeof value === 'object' ? inspect(value, { depth: -1 }) : String(value);
}
