import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { requireMessageAttributes } from '../../../src/sqs/message-attribute-checks.ts';
import { useDatabase } from '../../support/database.ts';

const { pool } = useDatabase();

const valid = { DataType: 'String', StringValue: 'x' };
const joined = (...parts: string[]) =>
  fc.array(fc.constantFrom(...parts), { maxLength: 4 }).map((chosen) => chosen.join(''));
const name = joined('a', '-', '.', 'aWs.', 'AMAZON.', 'é', '×', ' ', '"', 'n'.repeat(128));
const value = joined(
  '1',
  '.',
  '-',
  'e',
  '9'.repeat(19),
  '"',
  '\\',
  '"}, "',
  '"}}{"',
  '": {"DataType": "String", "StringValue": "',
  '\n',
  '\b',
  '\u0001',
  '\uffff',
  '😀',
);
const label = joined('.', '.x', 'x'.repeat(250), '"', '\uffff');
const attribute = fc.oneof(
  label.map((suffix) => ({ ...valid, DataType: `String${suffix}` })),
  fc.record({
    DataType: fc.constantFrom('Binary', 'Binary.x', 'String.x'),
    BinaryValue: joined('A', '+/', 'abcd', '=', '==', '-'),
  }),
  fc.record({
    DataType: fc.constantFrom('String', 'Number', 'Binary', 'String.x', 'Number.x', 'Binary.x', ''),
    StringValue: value,
  }),
  fc.record(
    {
      DataType: fc.constantFrom('String', null),
      StringValue: fc.constantFrom('x', 1, null),
      BinaryValue: value,
    },
    { requiredKeys: [] },
  ),
);
/** One doubtful part among valid ones, so that no other fault hides it. */
const attributes = fc
  .tuple(
    fc.oneof(fc.tuple(name, fc.constant(valid)), fc.tuple(fc.constant('a'), attribute)),
    fc.constantFrom(0, 2, 9, 10),
  )
  .map(([entry, length]) =>
    Object.fromEntries([entry, ...Array.from({ length }, (_, index) => [`k${index}`, valid])]),
  );

it('skips the detailed validation only for attributes that would pass it unchanged', async () => {
  const { rows } = await pool.query(
    `select trunkline._validate_message_attributes(given), given = jsonb_strip_nulls(given) as is_unchanged
    from jsonb_array_elements($1) as given
    where trunkline._are_common_attributes(array[given])`,
    [JSON.stringify(await fc.sample(attributes, { numRuns: 10_000 }))],
  );
  expect(rows.length).toBeGreaterThan(300);
  expect(rows.filter((row) => !row.is_unchanged)).toEqual([]);
});

it('accepts a batch only if it accepts each message', async () => {
  const { rows } = await pool.query(
    `select given
    from jsonb_array_elements($1) as given, trunkline._are_common_attributes(array[given]) as is_common
    where is_common <> any (array[
      trunkline._are_common_attributes(array[given, $2]),
      trunkline._are_common_attributes(array[$2, given, $2]),
      trunkline._are_common_attributes(array[$2, null, given])
    ])`,
    [
      JSON.stringify([...(await fc.sample(attributes, { numRuns: 1_000 })), {}, [], null, '', 1]),
      { a: valid },
    ],
  );
  expect(rows).toEqual([]);
});

it('skips it for the attributes that applications usually send', async () => {
  const given = {
    'event.type': { DataType: 'String', StringValue: 'Bestellung geändert' },
    _context: { DataType: 'String', StringValue: JSON.stringify({ trace: 'a'.repeat(400) }) },
    signature: { DataType: 'Binary', BinaryValue: 'AAEC/w==' },
    timestamp: { DataType: 'Number.java.lang.Long', StringValue: '1700000000000' },
    regions: { DataType: 'String.Array', StringValue: '["eu"]' },
    icon: { DataType: 'Binary.image/png', BinaryValue: 'AAEC' },
    'retry-count': { DataType: 'Number', StringValue: '-3.5' },
  };
  const { rows } = await pool.query(
    'select trunkline._are_common_attributes(array[$1::jsonb, null, $1::jsonb]) as is_common',
    [given],
  );
  expect(rows).toEqual([{ is_common: true }]);
});

it('accepts the same priorities as the HTTP API', async () => {
  const priority = fc.record({
    DataType: fc.constantFrom('Number', 'Number', 'Number.int', 'String', 'Numbers'),
    StringValue: joined('0', '1', '2', '3', '.', '+', '-', 'e0', ' ', '\n', '٢'),
  });
  const samples = (await fc.sample(priority, { numRuns: 3_000 })).map((one) => ({
    'Trunkline.Priority': one,
  }));
  const isAcceptedOverHttp = (given: (typeof samples)[number]) => {
    try {
      return requireMessageAttributes(given) !== undefined;
    } catch {
      return false;
    }
  };
  await pool.query(`create function is_accepted(given jsonb) returns boolean language plpgsql as $$
    begin
      perform trunkline._validate_message_attributes(given) where not trunkline._are_common_attributes(array[given]);
      return true;
    exception when sqlstate 'TQ012' then
      return false;
    end $$`);
  const { rows } = await pool.query(
    'select given from jsonb_array_elements($1) as given where is_accepted(given)',
    [JSON.stringify(samples)],
  );
  expect(rows.length).toBeGreaterThan(30);
  expect(rows.map(({ given }) => given)).toEqual(samples.filter(isAcceptedOverHttp));
});
