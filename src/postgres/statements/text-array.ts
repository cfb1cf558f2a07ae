const textTypeId = 25;
const headerBytes = 20;

/**
 * Returns a parameter of the type `text[]` in PostgreSQL's binary format. pg would write the array as one text, in
 * which it escapes each element and PostgreSQL looks at each character. For message bodies that takes both longer.
 */
export function textArray(elements: readonly string[]): Buffer {
  const sizes = elements.map((element) => Buffer.byteLength(element));
  const array = Buffer.allocUnsafe(sizes.reduce((sum, size) => sum + 4 + size, headerBytes));
  array.writeInt32BE(1, 0); // dimensions
  array.writeInt32BE(0, 4); // no element is null
  array.writeInt32BE(textTypeId, 8);
  array.writeInt32BE(elements.length, 12);
  array.writeInt32BE(1, 16); // the first subscript
  let offset = headerBytes;
  for (const [index, element] of elements.entries()) {
    offset = array.writeInt32BE(sizes[index] ?? 0, offset);
    offset += array.write(element, offset);
  }
  return array;
}
