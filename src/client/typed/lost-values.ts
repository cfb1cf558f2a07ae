import { types } from 'node:util';

interface LostValue {
  path: readonly string[];
  message: string;
}

/** Finds the invalid dates and non-finite numbers in a value, which JSON writes as null. */
export function findLostValues(root: unknown): LostValue[] {
  const lost: LostValue[] = [];
  const paths = new Map<unknown, readonly string[]>();
  JSON.stringify(root, function (this: Record<string, unknown>, key: string, value: unknown) {
    const path = (): readonly string[] => paths.get(this)?.concat(key) ?? [];
    if (
      value === null
        ? types.isDate(this[key])
        : typeof value === 'number' && !Number.isFinite(value)
    ) {
      lost.push({
        path: path(),
        message: `${value ?? 'Invalid Date'} is null in JSON, which the schema turns into another value`,
      });
    } else if (typeof value === 'object') {
      paths.set(value, path());
    }
    return value;
  });
  return lost;
}

/** Whether a schema's output has a value where its input had null, as when coercion has made it 0 or 1970. */
export function isReplacedIn(output: unknown, { path }: LostValue): boolean {
  const value = path.reduce((parent, key) => Object(parent)[key], output);
  return value !== null && value !== undefined;
}
