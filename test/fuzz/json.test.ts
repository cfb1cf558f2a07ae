import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { useDatabase } from '../support/database.ts';
import { runLength } from '../support/run-length.ts';
import { openSession } from '../support/sessions.ts';
import { onlyItem } from '../support/values.ts';

const database = useDatabase();
const { pool } = database;
const numRuns = runLength({ quick: 150, full: 1_000 });

const escapes = String.raw`\u0000 \ud83d \uD83D \ude00 \uDE00 \\ \\ \" \n u0000 ud83d 1e999999, é`;
const string = fc
  .array(fc.constantFrom(...escapes.split(' ')), { maxLength: 6 })
  .map((parts) => `"${parts.join('')}"`);
const number = fc
  .tuple(
    fc.constantFrom('0', '1', '-1', '0.000', '-2.5', '0.001'),
    fc.constantFrom('e', 'E', 'e+', 'e-', 'E-', 'e-00'),
    fc.constantFrom('0', '9', '19', '308', '999', '16000', '131071', '1000000', '9'.repeat(30)),
  )
  .map((parts) => parts.join(''));
const { json } = fc.letrec<{ json: string }>((tie) => ({
  json: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(string, number, fc.constantFrom('true', 'false', 'null', '1')),
    fc.array(tie('json'), { maxLength: 3 }).map((items) => `[${items.join(' ,\n')}]`),
    fc.tuple(string, tie('json')).map(([key, value]) => `{${key}:${value}}`),
    fc
      .tuple(fc.oneof(string, number), fc.constantFrom(3, 30, 1_000))
      .map(([item, width]) => `[${Array(width).fill(item)}]`),
    fc
      .tuple(tie('json'), fc.constantFrom(1, 200, 1_100))
      .map(([core, depth]) => '['.repeat(depth) + core + ']'.repeat(depth)),
  ),
}));
const damaged = fc
  .tuple(json, fc.nat(), fc.constantFrom('', '"', '\\', 'e', ']'))
  .map(
    ([text, at, other]) =>
      text.slice(0, at % text.length) + other + text.slice((at % text.length) + 1),
  );

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

async function matches(policy: object, body: string): Promise<boolean> {
  const { rows } = await pool.query(
    `select trunkline.matches_filter_policy($1::text, $2::text, null, 'MessageBody') as matches`,
    [JSON.stringify(policy), body],
  );
  return onlyItem(rows).matches;
}

it('shows a body in a bounded size, or not at all', async () => {
  let shown = 0;
  await fc.assert(
    fc.property(fc.oneof(json, json, damaged), async (body) => {
      const { rows } = await pool.query(
        'select octet_length(trunkline._body_json($1)::text) as bytes',
        [body],
      );
      const { bytes } = onlyItem(rows);
      if (bytes !== null) {
        expect(parse(body)).toBeDefined();
        expect(bytes).toBeLessThanOrEqual(6 * Buffer.byteLength(body) + 2_048);
        shown += 1;
      }
    }),
    { numRuns },
  );
  expect(shown).toBeGreaterThan(numRuns / 10);
});

it('filters on one key whatever another contains, if the body is JSON', async () => {
  await fc.assert(
    fc.property(fc.oneof(json, json, damaged), async (other) => {
      const body = `{"z":${other},"a":1}`;
      expect(await matches({ a: [1] }, body)).toBe(parse(body) !== undefined);
    }),
    { numRuns },
  );
});

it('changes only NUL and unpaired surrogates in strings', async () => {
  await fc.assert(
    fc.property(string, async (value) => {
      const expected = String(parse(value)).replace(/[\0\p{Surrogate}]/gu, '\ufffd');
      expect(await matches({ a: [expected] }, `{"a":${value},"z":1e1000000}`)).toBe(true);
    }),
    { numRuns },
  );
});

it('compares numbers of any size in bodies and attributes', async () => {
  await fc.assert(
    fc.property(number, async (text) => {
      const sign = Math.sign(Number(text.split(/e/i)[0]));
      const isSmall = Math.abs(Number(text)) < 1e100;
      const ranges = isSmall
        ? [
            ['>=', -1e100, '<', 0],
            ['=', 0],
            ['>', 0, '<=', 1e100],
          ]
        : [['<', -1e100], undefined, ['>', 1e100]];
      const policy = { a: [{ numeric: ranges[sign + 1] }] };
      expect(await matches(policy, `{"a":${text}}`)).toBe(true);
      // A Number attribute must be below 1e128.
      if (isSmall) {
        const { rows } = await pool.query(
          `select trunkline.matches_filter_policy($1::text, 'x', $2) as matches`,
          [JSON.stringify(policy), { a: { DataType: 'Number', StringValue: text } }],
        );
        expect(rows).toEqual([{ matches: true }]);
      }
    }),
    { numRuns },
  );
});

it('compiles a filter to a bounded size, or refuses it', async () => {
  // The pool would reconnect after each error.
  const session = await openSession(database);
  await fc.assert(
    fc.property(json, async (operand) => {
      const policy = `{"a":[{"anything-but":${operand}}]}`;
      const bytes = await session
        .query(
          'select octet_length(filter::text) as bytes from trunkline._compile_filter($1, null)',
          [policy],
        )
        .then(
          ({ rows }) => onlyItem(rows).bytes,
          (error) => (error.code === 'TQ102' ? 0 : Promise.reject(error)),
        );
      expect(bytes).toBeLessThanOrEqual(12 * Buffer.byteLength(policy) + 2_300);
    }),
    { numRuns },
  );
});
