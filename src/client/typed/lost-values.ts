import { types } from 'node:util';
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

const emptiedKinds: [kind: string, test: (value: object) => boolean][] = [
  ['a Set', types.isSet],
  ['a Map', types.isMap],
  ['an Error', (value) => value instanceof Error || types.isNativeError(value)],
  ['a promise', types.isPromise],
  ['a RegExp', types.isRegExp],
];

/** Visits a value and the members that JSON would write. */
function walk(root: unknown, visit: (value: unknown, path: Path) => void): void {
  const path: string[] = [];
  const parents: unknown[] = [];
  (function enter(value: unknown): void {
    visit(value, path);
    // A schema's output can be circular.
    if (
      typeof value !== 'object' ||
      value === null ||
      types.isDate(value) ||
      parents.includes(value)
    ) {
      return;
    }
    parents.push(value);
    const members = hasToJson(value) ? value.toJSON(path.at(-1) ?? '') : value;
    for (const key of typeof members === 'object' ? Object.keys(members ?? {}) : []) {
      path.push(key);
      enter(Object(members)[key]);
      path.pop();
    }
    parents.pop();
  })(root);
}

function hasToJson(value: object): value is { toJSON(key: string): unknown } {
  return typeof Reflect.get(value, 'toJSON') === 'function';
}

export function findLostValues(root: unknown): { nulled: Nulled[]; emptied: Emptied[] } {
  const nulled: Nulled[] = [];
  const emptied: Emptied[] = [];
  walk(root, (value, path) => {
    if ((typeof value === 'number' || types.isDate(value)) && !Number.isFinite(Number(value))) {
      const message = `${value} is null in JSON, which the schema turns into another value`;
      nulled.push({ path: [...path], value, message });
    } else if (isInstance(value) && !hasToJson(value)) {
      const [kind] = emptiedKinds.find(([, test]) => test(value)) ?? [];
      if (kind !== undefined) {
        emptied.push({ path: [...path], kind });
      }
    }
  });
  return { nulled, emptied };
}

function isInstance(value: unknown): value is object {
  return (
    typeof value === 'object' &&
    value !== null &&
    !Array.isArray(value) &&
    Object.getPrototypeOf(value) !== Object.prototype
  );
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

/**
 * Returns the nulled values that the schema turns into something else, as coercion makes them 0 or 1970.
 *
 * A schema can rename a member. So the body is validated again with a recognizable value in place of each null, which
 * shows where the member ends up.
 */
export async function findReplaced(
  nulled: readonly Nulled[],
  body: string,
  output: unknown,
  validate: (body: string) => Promise<Validation<unknown>>,
): Promise<Nulled[]> {
  if (nulled.length === 0) {
    return [];
  }
  const firstMarker = 1_234_567_891;
  const marked = { root: JSON.parse(body) };
  for (const [index, { path, value }] of nulled.entries()) {
    const keys = ['root', ...path];
    const marker = types.isDate(value) ? new Date(firstMarker + index) : firstMarker + index;
    Reflect.set(Object(valueAt(marked, keys.slice(0, -1))), String(keys.at(-1)), marker);
  }
  const probe = await validate(JSON.stringify(marked.root)).catch(() => undefined);
  const destinations = new Map<Nulled | undefined, Path>();
  walk(probe?.issues ? undefined : probe?.value, (value, path) => {
    if (typeof value === 'number' || types.isDate(value)) {
      destinations.set(nulled[Number(value) - firstMarker], [...path]);
    }
  });
  return nulled.filter((lost) => {
    const value = valueAt(output, destinations.get(lost) ?? lost.path);
    return value !== null && value !== undefined && !isSame(value, lost.value);
  });
}

function valueAt(root: unknown, path: Path): unknown {
  return path.reduce((parent, key) => Object(parent)[key], root);
}

function isSame(value: unknown, lost: unknown): boolean {
  return types.isDate(value) && types.isDate(lost)
    ? Number.isNaN(value.getTime())
    : Object.is(value, lost);
}
