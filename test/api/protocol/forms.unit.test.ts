import { isUtf8 } from 'node:buffer';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { readParameters, requireUtf8Messages } from '../../../src/api/protocol/aws-query.ts';

/** Decodes a name or a value byte by byte, without Node's parser. */
function decode(encoded: Buffer): Buffer {
  const bytes = encoded
    .toString('latin1')
    .replaceAll('+', ' ')
    .replace(/%([0-9a-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
  return Buffer.from(bytes, 'latin1');
}

const character = fc.string({ unit: 'binary', minLength: 1, maxLength: 1 });
const validPiece = fc.oneof(
  character.filter((each) => each !== '&' && each !== '='),
  character.map(encodeURIComponent),
  fc.constantFrom('é', '€', '😀', '\u{FEFF}', '\u{FFFD}', '%', '%2', '%z', '%2f', '%25', '+', '4'),
);
const textOf = (piece: fc.Arbitrary<string>): fc.Arbitrary<string> =>
  fc.array(piece).map((pieces) => pieces.join(''));

it('reads any mixture of characters, escapes and stray percent signs', async () => {
  const pairs = fc.array(fc.tuple(textOf(validPiece), textOf(validPiece)), { maxLength: 3 });
  await fc.assert(
    fc.property(pairs, (given) => {
      const form = given.map((pair) => pair.join('=')).join('&');
      expect([...readParameters(`&${form}`)]).toEqual(
        given.map((pair) => pair.map((text) => decode(Buffer.from(text)).toString())),
      );
    }),
    { numRuns: 1_000 },
  );
});

it('ignores a leading question mark, whatever follows it', () => {
  for (const value of ['e', 'é']) {
    expect([...readParameters(`?a=${value}%20`)]).toEqual([['a', `${value} `]]);
  }
});

it('refuses a message if and only if its bytes or its escapes are not UTF-8', async () => {
  const piece = fc.oneof(
    { weight: 9, arbitrary: validPiece.map((text) => Buffer.from(text)) },
    { weight: 1, arbitrary: fc.constantFrom('\xE9', '\xC3', '%E9', '%A9', '%F0%9F').map(toBytes) },
  );
  await fc.assert(
    fc.property(fc.array(piece), (pieces) => {
      const form = Buffer.concat([toBytes('Action=Publish&Message='), ...pieces]);
      const check = (): void =>
        requireUtf8Messages(new Map(readParameters(form.toString())), () => [form]);
      if (isUtf8(form) && isUtf8(decode(form))) {
        expect(check).not.toThrow();
      } else {
        expect(check).toThrow('not valid UTF-8');
      }
    }),
    { numRuns: 1_000, examples: [[[Buffer.from('Ã%A9')]]] },
  );
});

function toBytes(text: string): Buffer {
  return Buffer.from(text, 'latin1');
}
