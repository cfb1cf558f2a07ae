import { replaceLargeIntegers, validateLargeIntegers } from './large-integers.ts';
import { inspectValue, type Loss } from './lost-values.ts';
import { partsOf, valueAt, withValueAt } from './places.ts';
import {
  type Issue,
  type StandardSchema,
  startValidation,
  type Validation,
} from './standard-schema.ts';

// How values become JSON and come back: those of jobs and definitions, results, progress, and untyped bodies.

export interface Written {
  /** Undefined for a value without a JSON form. */
  json: string | undefined;
  losses: readonly Loss[];
}

/** @throws {TypeError} for a cycle or a `bigint` */
export function writeJson(value: unknown): Written {
  // JSON.stringify escapes all but two of the characters that SQS forbids.
  const json: string | undefined = JSON.stringify(value)?.replace(
    /[\uFFFE\uFFFF]/g,
    escapeCharacter,
  );
  const { losses, largeNumbers } = inspectValue(value);
  if (json === undefined || largeNumbers.length === 0) {
    return { json, losses };
  }
  // An exponent keeps a number from arriving as a bigint. Other digits come from JSON.rawJSON, and are meant exactly.
  const exponents = new Map(largeNumbers.map((each) => [String(each), each.toExponential()]));
  return { json: replaceLargeIntegers(json, (digits) => exponents.get(digits) ?? digits), losses };
}

/** @param parsed spares a caller that has looked at the value a second parse */
export function readJson<Output>(
  schema: StandardSchema<unknown, Output>,
  json: string | undefined,
  parsed: unknown = json && JSON.parse(json),
): Validation<Output> | Promise<Validation<Output>> {
  const quoted = json && replaceLargeIntegers(json, (digits) => `"${digits}"`);
  return json && quoted && quoted !== json
    ? validateLargeIntegers(schema, json, quoted)
    : startValidation(schema, parsed);
}

/** Validates a value as its reader will see it. A loss is no issue if the schema drops that member. */
export async function findIssues(
  schema: StandardSchema,
  { json, losses }: Written,
): Promise<readonly Issue[] | undefined> {
  const result = await readJson(schema, json);
  if (result.issues || json === undefined || losses.length === 0) {
    return result.issues;
  }
  const present = losses.filter(
    ({ path, isPartial }) => !isPartial && valueAt(result.value, path) !== undefined,
  );
  if (present.length > 0) {
    return present;
  }
  return (await dropsLosses(schema, json, losses).catch(() => false)) ? undefined : losses;
}

/** A schema may rename a member, so this puts a marker in place of each loss, and looks for it in the output. */
async function dropsLosses(
  schema: StandardSchema,
  json: string,
  losses: readonly Loss[],
): Promise<boolean> {
  const marker = 'trunkline-lost-content';
  let marked: unknown = JSON.parse(json);
  for (const { path, isPartial } of losses) {
    const kept = Object(valueAt(marked, path));
    marked = withValueAt(
      marked,
      path,
      isPartial ? { ...kept, message: marker, stack: marker } : marker,
    );
  }
  const result = await readJson(schema, writeJson(marked).json);
  return !result.issues && !hasText(result.value, marker);
}

function hasText(root: unknown, text: string): boolean {
  return [...partsOf(root)].some((part) => typeof part === 'string' && part.includes(text));
}

function escapeCharacter(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16)}`;
}
