/**
 * Makes `instanceof` recognize a class's instances from other copies of the library too. A process has two copies when
 * it uses both packages, or both `import` and `require`.
 */
export function shareAcrossCopies(
  name: string,
  type: abstract new (...args: never) => object,
): void {
  const brand = Symbol.for(`trunkline.${name}`);
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      // Subclasses inherit this method.
      return this === type
        ? brand in Object(value)
        : Function.prototype[Symbol.hasInstance].call(this, value);
    },
  });
}

/** Returns the value that all copies of the library in this thread share, and creates it on first use. */
export function perProcess<Value>(name: string, create: () => Value): Value {
  const key = Symbol.for(`trunkline.${name}`);
  if (!(key in globalThis)) {
    Object.defineProperty(globalThis, key, { value: create() });
  }
  return Reflect.get(globalThis, key);
}
