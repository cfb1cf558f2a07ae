import { types } from 'node:util';

// Nothing here recurses, because JSON can be nested more deeply than the stack allows.

/** A member of a value, at any depth. The value itself has no parent. */
export interface Place {
  parent: Place | undefined;
  key: string;
  value: unknown;
}

export function pathOf(place: Place): string[] {
  const keys: string[] = [];
  for (let each = place; each.parent !== undefined; each = each.parent) {
    keys.push(each.key);
  }
  return keys.reverse();
}

export function valueAt(root: unknown, path: readonly PropertyKey[]): unknown {
  return path.reduce((parent, key) => Object(parent)[key], root);
}

/** Returns the root with another value at this path. It changes the root. */
export function withValueAt(root: unknown, path: readonly PropertyKey[], value: unknown): unknown {
  const key = path.at(-1);
  if (key === undefined) {
    return value;
  }
  const parent = Object(valueAt(root, path.slice(0, -1)));
  // The path of an issue may name what is no member, such as the length of an array.
  if (Object.prototype.propertyIsEnumerable.call(parent, key)) {
    Reflect.set(parent, key, value);
  }
  return root;
}

/** Lists the places of parsed JSON, each after its parent. */
export function placesIn(root: unknown): Place[] {
  const places: Place[] = [{ parent: undefined, key: '', value: root }];
  for (const parent of places) {
    if (typeof parent.value === 'object' && parent.value !== null) {
      for (const [key, value] of Object.entries(parent.value)) {
        places.push({ parent, key, value });
      }
    }
  }
  return places;
}

/** Returns what another value has in the same places. */
export function valuesAt(places: readonly Place[], root: unknown): Map<Place | undefined, unknown> {
  const values = new Map<Place | undefined, unknown>();
  for (const place of places) {
    values.set(place, place.parent ? Object(values.get(place.parent))[place.key] : root);
  }
  return values;
}

/** Returns everything in a schema's output, including its keys. Unlike JSON, it may have sets, maps and cycles. */
export function partsOf(root: unknown): Set<unknown> {
  const parts = new Set([root]);
  for (const part of parts) {
    if (typeof part === 'object' && part !== null) {
      const members = types.isMap(part) || types.isSet(part) ? [...part] : part;
      for (const [key, member] of Object.entries(members)) {
        parts.add(key).add(member);
      }
    }
  }
  return parts;
}
