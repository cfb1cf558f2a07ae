const originalKey = Symbol.for('trunkline.original');

/** Marks the methods of one of the library's classes, so that `isOverridden` can tell them from an application's. */
export function markOriginalMethods({ prototype }: { prototype: object }): void {
  for (const { value } of Object.values(Object.getOwnPropertyDescriptors(prototype))) {
    if (typeof value === 'function') {
      Object.defineProperty(value, originalKey, { value });
    }
  }
}

/** A shortcut may bypass a method only if no subclass, proxy or patch has replaced it. */
export function isOverridden(...methods: readonly unknown[]): boolean {
  return methods.some((method) => Object(method)[originalKey] !== method);
}
