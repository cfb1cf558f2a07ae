import { isDeepStrictEqual, types } from 'node:util';
import { warnOnce } from '../mistakes/warn-once.ts';
import type { Validation } from './standard-schema.ts';

// JSON changes some values without an error.

type Path = readonly string[];

/** An invalid date or a non-finite number, which JSON writes as null. */
interface Nulled {
  path: Path;
  value: unknown;
  message: string;
}

/** An object whose content JSON leaves out. */
interface Emptied {
  path: Path;
  kind: string;
}

export function findLostValues(root: unknown): { nulled: Nulled[]; emptied: Emptied[] } {
  const nulled: Nulled[] = [];
  const emptied: Emptied[] = [];
  const path: string[] = [];
  (function visit(value: unknown): void {
    if (typeof value === 'number' || (typeof value === 'object' && types.isDate(value))) {
      if (!Number.isFinite(Number(value))) {
        const message = `${value} is null in JSON, which the schema turns into another value`;
        nulled.push({ path: [...path], value, message });
      }
      return;
    }
    const toJson: unknown = typeof value === 'object' && Object(value).toJSON;
    const json: unknown =
      typeof toJson === 'function' ? toJson.call(value, path.at(-1) ?? '') : value;
    if (typeof json !== 'object' || json === null) {
      return;
    }
    const keys = Object.keys(json);
    const kind = emptiedKindOf(json, keys);
    if (kind !== undefined) {
      emptied.push({ path: [...path], kind });
    }
    for (const key of keys) {
      path.push(key);
      visit(Reflect.get(json, key));
      path.pop();
    }
  })(root);
  return { nulled, emptied };
}

/** Built-in objects such as `Set` have a tag, and keep their content out of sight. An error may show a `code`. */
function emptiedKindOf(value: object, keys: readonly string[]): string | undefined {
  if (value instanceof Error) {
    return 'an Error';
  }
  if (keys.length > 0 || Array.isArray(value) || types.isBoxedPrimitive(value)) {
    return undefined;
  }
  const tag = Object.prototype.toString.call(value).slice('[object '.length, -1);
  const name = tag === 'Promise' ? 'promise' : tag;
  return tag === 'Object' ? undefined : `${/^[AEIO]/.test(name) ? 'an' : 'a'} ${name}`;
}

/** Only warns, because working programs send such members and never read them. */
export function warnOfEmptied(name: string, emptied: readonly Emptied[]): void {
  for (const { path, kind } of emptied) {
    const member = ['value', ...path].join('.');
    // Indexes and IDs in a path would repeat the warning.
    const key = `emptied ${name} ${path.filter((part) => !/\d/.test(part))}`;
    warnOnce(
      key,
      () =>
        `In a message for ${name}, ${member} is ${kind}, whose content JSON leaves out. Send an array, a plain object or a string instead, and await a promise first.`,
    );
  }
}

/** Returns the nulled values that the schema turns into something else, as coercion makes them 0 or 1970. */
export async function findReplaced(
  nulled: readonly Nulled[],
  body: string,
  output: unknown,
  validate: (body: string) => Promise<Validation<unknown>>,
): Promise<Nulled[]> {
  const replaced = nulled.filter(({ path, value }) => {
    const present = valueAt(output, path);
    return present !== null && present !== undefined && !isSame(present, value);
  });
  // A schema may have its own word for infinity.
  const invalid = nulled.filter(({ value }) => Number.isNaN(Number(value)));
  if (replaced.length > 0 || invalid.length === 0) {
    return replaced;
  }
  // A schema that renames a member has coerced it if the output is that for zero, but not that for any other value.
  async function hasSameOutput(number: number): Promise<boolean> {
    const holder = { root: JSON.parse(body) };
    for (const { path, value } of invalid) {
      const keys = ['root', ...path];
      const parent = Object(valueAt(holder, keys.slice(0, -1)));
      Reflect.set(parent, String(keys.at(-1)), types.isDate(value) ? new Date(number) : number);
    }
    const result = await validate(JSON.stringify(holder.root)).catch(() => undefined);
    return result !== undefined && !result.issues && isDeepStrictEqual(result.value, output);
  }
  return (await hasSameOutput(0)) && !(await hasSameOutput(1e12)) ? invalid : [];
}

function valueAt(root: unknown, path: Path): unknown {
  return path.reduce((parent, key) => Object(parent)[key], root);
}

function isSame(value: unknown, lost: unknown): boolean {
  return types.isDate(value) && types.isDate(lost)
    ? Number.isNaN(value.getTime())
    : Object.is(value, lost);
}
