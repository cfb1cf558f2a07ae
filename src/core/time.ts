import { types } from 'node:util';

/** A `Date`, a `Temporal.Instant` or a `Temporal.ZonedDateTime`. Naming those would need a newer `lib` of the caller. */
export type Time = Date | { readonly epochMilliseconds: number };

/** Returns undefined for anything but a `Time`, such as a `Temporal.PlainDateTime`, and NaN for an invalid `Date`. */
export function epochMsOf(time: unknown): number | undefined {
  const ms: unknown = types.isDate(time) ? time.getTime() : Object(time).epochMilliseconds;
  return typeof ms === 'number' ? ms : undefined;
}

/** Copies a `Time` into a `Date` that the caller cannot change. Anything else stays as it is, for a check to refuse. */
export function copyTime<Given>(given: Given): Given | Date {
  const ms = epochMsOf(given);
  return ms === undefined ? given : new Date(ms);
}
