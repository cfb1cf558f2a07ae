import { type Place, partsOf, pathOf, placesIn, valuesAt, withValueAt } from './places.ts';
import {
  type Issue,
  keysOf,
  type StandardSchema,
  type Validation,
  validateWith,
} from './standard-schema.ts';

// A number cannot hold every integer from 2^53 on. A reviver would show their digits, but overflows on deep nesting.

/** A large integer has at least 16 digits. This skips fractions, and IDs that are strings. */
const longInteger = /(?<![\d."])\d{16}/;
const tokens = /\\.|"|-?\d[\d.eE+-]*/g;
const longDigits = /^(-?\d{16,})(?:\.0+)?$/;

const advice =
  'The integer is too large for a JavaScript number. Send it as a string, such as id::text in SQL, or let the schema take a bigint.';

/** The schema of a job that has none. Its handler expects JSON's own types, so it gets no `bigint`. */
export const anyJson: StandardSchema = {
  '~standard': { version: 1, validate: (value) => ({ value }) },
};

/** Rewrites the large integers of valid JSON. A number with an exponent is not one of them. */
export function replaceLargeIntegers(json: string, replace: (digits: string) => string): string {
  if (!longInteger.test(json)) {
    return json;
  }
  let isInString = false;
  return json.replace(tokens, (token) => {
    isInString = isInString !== (token === '"');
    const digits = isInString ? undefined : longDigits.exec(token)?.[1];
    return digits === undefined || Number.isSafeInteger(Number(digits)) ? token : replace(digits);
  });
}

/**
 * Gives the schema each large integer as a `bigint`. One that it refuses becomes a number, if that prints the same
 * digits.
 *
 * @param quoted the same JSON with those integers as strings
 */
export async function validateLargeIntegers<Output>(
  schema: StandardSchema<unknown, Output>,
  json: string,
  quoted: string,
): Promise<Validation<Output>> {
  const places = placesIn(JSON.parse(quoted));
  const parsed = valuesAt(places, JSON.parse(json));
  const integers = places.filter((place) => typeof place.value !== typeof parsed.get(place));
  const printable = new Set(integers.filter(({ value }) => printsTheSame(String(value))));
  const unprintable = integers.filter((place) => !printable.has(place));
  if (schema === anyJson) {
    return unprintable[0] ? refuse(unprintable[0]) : { value: parsed.get(places[0]) as Output };
  }

  /** Validates a value of its own, since a schema may change its input. */
  async function attempt(asNumbers: ReadonlySet<Place>): Promise<Validation<Output>> {
    const values = valuesAt(places, JSON.parse(json));
    for (const place of integers.filter((each) => !asNumbers.has(each))) {
      const exact = BigInt(String(place.value));
      values.set(place, exact);
      Object(values.get(place.parent))[place.key] = exact;
    }
    const result = await validateWith(schema, values.get(places[0])).catch(asRefusal);
    if (result.issues) {
      const [refused] = namedBy(result.issues, unprintable);
      return refused ? refuse(refused, result.issues) : result;
    }
    const changed = findChanged(result.value);
    return changed ? refuse(changed) : result;
  }

  /** A schema can round an integer by coercing it, and can then move it. Elsewhere, another member may have that value. */
  function findChanged(output: unknown): Place | undefined {
    const inPlace = valuesAt(places, output);
    const given = new Set([
      ...places.map(({ value }) => value),
      ...integers.flatMap(({ value }) => exactFormsOf(String(value))),
    ]);
    const added = partsOf(output).difference(given);
    return integers.find((place) =>
      roundedFormsOf(String(place.value)).some(
        (form) => inPlace.get(place) === form || added.has(form),
      ),
    );
  }

  /** Returns the integers at or below the path of an issue, which are those that go if it is cut off. */
  function namedBy(issues: readonly Issue[], among: Iterable<Place>): Place[] {
    let rest: unknown = JSON.parse(json);
    for (const issue of issues) {
      rest = withValueAt(rest, keysOf(issue), undefined);
    }
    const left = valuesAt(places, rest);
    return [...among].filter((place) => left.get(place) === undefined);
  }

  const named = attempt(new Set()).then((result) => {
    const refused = result.issues ? namedBy(result.issues, printable) : [];
    return refused.length > 0 ? attempt(new Set(refused)) : result;
  });
  // A schema may also stop at its first issue, name other paths than those of its input, or throw.
  const first = await named.catch(() => undefined);
  if ((first === undefined || first.issues) && printable.size > 0) {
    const last = await attempt(printable).catch(() => undefined);
    if (last !== undefined && !last.issues) {
      return last;
    }
  }
  return await named;
}

/** A number prints only the digits that identify it. `jsonb` turns the exponent of such a number into zeros. */
function printsTheSame(digits: string): boolean {
  const [mantissa = '', exponent] = Number(digits).toExponential().replace('.', '').split('e');
  return exponent !== undefined && digits === mantissa.padEnd(digits.length, '0');
}

function exactFormsOf(digits: string): unknown[] {
  const number = Number(digits);
  return [digits, BigInt(digits), ...(printsTheSame(digits) ? [number, String(number)] : [])];
}

/** Returns what the integer wrongly becomes on its way through a number. */
function roundedFormsOf(digits: string): unknown[] {
  const number = Number(digits);
  const forms = [number, String(number), ...(Number.isFinite(number) ? [BigInt(number)] : [])];
  const exact = exactFormsOf(digits);
  return forms.filter((form) => !exact.includes(form));
}

/** Arithmetic and `JSON.stringify` throw when a transformation meets a `bigint`. */
function asRefusal(error: unknown): Validation<never> {
  const { name, message } = Object(error);
  if (name !== 'TypeError' || !/BigInt/.test(message)) {
    throw error;
  }
  return { issues: [{ message }] };
}

function refuse(integer: Place, others: readonly Issue[] = []): Validation<never> {
  return { issues: [{ message: advice, path: pathOf(integer) }, ...others] };
}
