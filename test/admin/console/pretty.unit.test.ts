import { describe, expect, it } from 'vitest';
import { detectFormat, prettify, toHexDump } from '../../../console/pretty.ts';

function pretty(body: string): string {
  return prettify(body, detectFormat(body))
    .map(({ text }) => text)
    .join('');
}

describe('Bodies in the console', () => {
  it('are indented as JSON, with every digit and escape as it was sent', () => {
    expect(
      pretty('{"id":12345678901234567890,"a":[1.0,{}, []],"text":"a \\"b\\": {\\u00e4}"}'),
    ).toBe(
      `{
  "id": 12345678901234567890,
  "a": [
    1.0,
    {},
    []
  ],
  "text": "a \\"b\\": {\\u00e4}"
}`,
    );
  });

  it('are indented as XML, with text beside its element', () => {
    expect(pretty('<a x="1"><!-- <b> --><b>two words</b><c/><d></d></a>')).toBe(
      `<a x="1">
  <!-- <b> -->
  <b>two words</b>
  <c/>
  <d></d>
</a>`,
    );
  });

  it('cannot be made so that they keep the browser busy', () => {
    const isLinear = (body: string) => pretty(body).length < 80 * body.length;
    expect(isLinear('['.repeat(50_000) + ']'.repeat(50_000))).toBe(true);
    expect(isLinear('<a>'.repeat(50_000))).toBe(true);
    // Takes minutes when each comment without an end is searched for one.
    expect(isLinear(`<a>${'<!--a>'.repeat(170_000)}`)).toBe(true);
  });

  it('stay as they are when they are neither', () => {
    for (const body of ['hello {', '{"cut": ', '2 < 3', '[not json]', '']) {
      expect(pretty(body)).toBe(body);
    }
  });

  it('show binary values as a hex dump', () => {
    expect(toHexDump(Buffer.from('Trunkline\0 and more').toString('base64'))).toBe(
      [
        '0000  54 72 75 6e 6b 6c 69 6e 65 00 20 61 6e 64 20 6d  Trunkline. and m',
        '0010  6f 72 65                                         ore',
      ].join('\n'),
    );
  });
});
