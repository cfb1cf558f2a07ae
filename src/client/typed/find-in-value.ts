import { types } from 'node:util';

/** Returns the path of the first key or primitive that passes the test, anywhere in a schema's output. */
export function findInValue(root: unknown, test: (part: unknown) => boolean): string[] | undefined {
  const seen = new Set<object>();
  function visit(value: unknown): string[] | undefined {
    if (typeof value !== 'object' || value === null) {
      return test(value) ? [] : undefined;
    }
    if (seen.has(value)) {
      return undefined;
    }
    seen.add(value);
    const members = types.isMap(value) || types.isSet(value) ? [...value] : value;
    for (const [key, member] of Object.entries(members)) {
      const path = test(key) ? [] : visit(member);
      if (path !== undefined) {
        return [key, ...path];
      }
    }
    return undefined;
  }
  return visit(root);
}
