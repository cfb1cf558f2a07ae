import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { runLength } from '../../support/run-length.ts';
import { call } from '../../support/sql-api-calls.ts';
import { type Condition, matches, type Policy } from './filter-model.ts';
import { bodies, createTopic, select, subscribeNewQueue, text } from './topic-calls.ts';

const database = useDatabase();
const { pool } = database;

// Small alphabets make matches likely. They include what is special in JSON paths and regular expressions.
const key = fc.constantFrom('a', 'b', 'a.b');
const word = fc.string({ unit: fc.constantFrom(...'aaaAA**.1\\"$(\n😀'), maxLength: 2 });
const wildcard = fc.string({
  unit: fc.constantFrom(...'aaA***.1"$(\n😀', '\\*', '\\*', '\\\\'),
  maxLength: 2,
});
const number = fc.constantFrom(-1, 0, 1, 1.5, 1e9);
const address = fc.constantFrom('10.0.0.1', '10.0.0.129', '10.0.0.300', '2001:db8::1', '::1');
const scalar = fc.oneof(word, word, number, address, fc.constantFrom(true, false, null));
const pattern = fc.oneof(
  fc.record({ prefix: word }),
  fc.record({ suffix: word }),
  fc.record({ wildcard }),
);
const condition: fc.Arbitrary<Condition> = fc.oneof(
  scalar,
  { arbitrary: pattern, weight: 3 },
  fc.record({ 'equals-ignore-case': word }),
  fc.record({ 'anything-but': fc.oneof(word, number, pattern, fc.tuple(word, number)) }),
  fc.record({ numeric: fc.tuple(fc.constantFrom('=', '<', '<=', '>', '>='), number) }),
  fc.constantFrom<Condition>({ numeric: ['>', -1, '<=', 1] }, { numeric: ['>=', 0, '<', 1.5] }),
  fc.record({ cidr: fc.constantFrom('10.0.0.5/25', '0.0.0.0/0', '2001:db8::/33', '::1/128') }),
  fc.record({ exists: fc.boolean() }),
);
const conditions = fc.array(condition, { minLength: 1, maxLength: 2 });
const flatPolicy = fc.dictionary(key, conditions, { minKeys: 1, maxKeys: 2 });
const orOf = (branch: fc.Arbitrary<Policy>) =>
  fc.record({ $or: fc.tuple(branch, flatPolicy), b: conditions }, { requiredKeys: ['$or'] });
const nestedPolicy = fc.record({
  a: fc.oneof(flatPolicy, fc.record({ $or: fc.tuple(flatPolicy, flatPolicy) })),
});
const leaf = fc.oneof(scalar, fc.array(scalar, { maxLength: 4 }));
const flatMessage = fc.dictionary(key, leaf, { maxKeys: 3 });
const nestedMessage = fc.dictionary(
  key,
  fc.oneof(leaf, flatMessage, fc.array(fc.oneof(leaf, flatMessage), { maxLength: 3 })),
  { maxKeys: 3 },
);

function toAttribute(value: unknown): object {
  if (typeof value === 'number') {
    return { DataType: 'Number', StringValue: value.toExponential() };
  }
  return typeof value === 'string' && value !== ''
    ? text(value)
    : { DataType: 'String.Array', StringValue: JSON.stringify([value].flat()) };
}

it.each([
  {
    scope: 'MessageAttributes',
    policy: fc.oneof(flatPolicy, orOf(orOf(flatPolicy))),
    message: flatMessage,
  },
  {
    scope: 'MessageBody',
    policy: fc.oneof(flatPolicy, nestedPolicy, orOf(nestedPolicy)),
    message: nestedMessage,
  },
])('delivers what the model matches in $scope', async ({ scope, policy, message }) => {
  const topic = await createTopic(pool);
  const queues = [await subscribeNewQueue(pool, topic), await subscribeNewQueue(pool, topic)];
  const isBody = scope === 'MessageBody';
  let delivered = 0;
  const property = fc.property(
    fc.tuple(policy, policy),
    fc.array<object>(message, { minLength: 20, maxLength: 20 }),
    async (policies, messages) => {
      for (const [index, FilterPolicy] of policies.entries()) {
        await select(pool, 'set_subscription_attributes', topic, queues[index], {
          FilterPolicy,
          FilterPolicyScope: scope,
        });
      }
      // As a dump and restore would.
      await pool.query('update trunkline.subscriptions set filter = filter::text::jsonpath');
      await call(pool, 'publish_batch', {
        topic_name: topic,
        messages: messages.map((one) => JSON.stringify(one)),
        message_attributes: isBody
          ? null
          : messages.map((one) =>
              Object.fromEntries(
                Object.entries(one).map(([name, value]) => [name, toAttribute(value)]),
              ),
            ),
      });
      const actual = await Promise.all(
        queues.map(async (queue) => (await bodies(pool, queue)).sort()),
      );
      const candidates = messages.filter((one) => isBody || Object.keys(one).length > 0);
      expect(actual).toEqual(
        policies.map((each) =>
          candidates
            .filter((one) => matches(each, one))
            .map((one) => JSON.stringify(one))
            .sort(),
        ),
      );
      delivered += actual.flat().length;
    },
  );
  await fc.assert(property, { numRuns: runLength({ quick: 40, full: 300 }) });
  expect(delivered).toBeGreaterThan(100);
});

const matchesBody = (policy: unknown, body: string) =>
  select(pool, 'matches_filter_policy', policy, body, null, 'MessageBody');

it.each([
  [{}, 'not JSON', true],
  [{ a: [{ exists: false }] }, 'not JSON', false],
  [{ a: [1] }, '[{"a": 1}]', false],
  [{ a: [1] }, '{"a": 1.0}', true],
  [{ '") || (': [1] }, '{"\\") || (": 1}', true],
  [{ a: [{ wildcard: 'a\\\\*.b' }] }, '{"a": "a\\\\x\\n.b"}', true],
  [{ a: [{ wildcard: 'a\\*b' }] }, '{"a": "a*b"}', true],
  [{ a: [{ wildcard: 'a\\*b' }] }, '{"a": ["axb", "a\\\\b", "a\\\\*b"]}', false],
  [{ a: [{ wildcard: '\\\\\\*0*' }] }, '{"a": "\\\\*01"}', true],
  [{ a: [{ wildcard: '\\*\\*\\*\\**' }] }, '{"a": "****!"}', true],
  [{ a: Array(20).fill({ wildcard: '\\*\\*' }) }, '{"a": "**"}', true],
  [{ a: [{ prefix: '\\*' }, { suffix: '\\*' }] }, '{"a": "*"}', false],
  [{ a: ['😀\\u0000'] }, '{"a": "\\ud83d\\ude00\\\\u0000", "b": "\\u0000 \\ud83d \\ude00"}', true],
])('tries %j on the body %s', async (policy, body, expected) => {
  expect(await matchesBody(policy, body)).toBe(expected);
});

it('ignores binary attributes, and tolerates values that it cannot parse', async () => {
  const attributes = {
    a: { DataType: 'Binary', BinaryValue: 'AQI=' },
    b: { DataType: 'Number', StringValue: '1e-999999999' },
    c: { DataType: 'String.Array', StringValue: '[' },
  };
  expect(
    await select(pool, 'matches_filter_policy', { a: [{ exists: false }] }, 'x', attributes),
  ).toBe(true);
});

it('survives extreme nesting in policies and bodies', async () => {
  const nest = (open: string, core: string, close: string, depth: number) =>
    open.repeat(depth) + core + close.repeat(depth);
  for (const depth of [3_000, 100_000]) {
    const body = `{"a": ${nest('[', '1', ']', depth)}}`;
    await expect(matchesBody({ a: [1] }, body)).rejects.toThrow('cannot be evaluated');
  }
  for (const policy of [
    nest('{"a":', '[1]', '}', 600),
    nest('{"$or":[', '{"a":[1]}', ',{"a":[1]}]}', 1_000),
  ]) {
    await expect(matchesBody(policy, '{}')).rejects.toMatchObject({ code: 'TQ102' });
  }
});

const numbers = (length: number) => [...Array(length).keys()];

it('counts combinations by depth, and adds those of $or', async () => {
  const policy = (count: number) => ({
    a: { b: numbers(5) },
    $or: [{ c: numbers(10) }, { d: numbers(count) }],
  });
  expect(await matchesBody(policy(5), '{"a": {"b": 4}, "d": 4}')).toBe(true);
  await expect(matchesBody(policy(6), '{}')).rejects.toThrow('150 combinations');
});

it.each([
  [{ a: 'x' }, 'object or an array'],
  [{ a: [] }, 'Empty arrays'],
  [{ a: {} }, 'non-empty object'],
  [{ a: [['x']] }, 'Match value'],
  [{ a: { b: ['x'] } }, 'nested'],
  [{ a: [{}] }, 'one key'],
  [{ a: [{ prefix: 'a', suffix: 'b' }] }, 'one key'],
  [{ a: [{ like: 'a' }] }, 'Unrecognized'],
  [{ a: [{ suffix: null }] }, 'string'],
  [{ a: [{ exists: 'true' }] }, 'true or false'],
  [{ a: [{ numeric: ['=', '1'] }] }, 'numeric'],
  [{ a: [{ numeric: ['>', 2, '<', 1] }] }, 'ascending'],
  [{ a: [1e200] }, 'magnitude'],
  [{ a: [{ cidr: '10.0.0.0/33' }] }, 'CIDR'],
  [{ a: [{ cidr: '10.0.0.0' }] }, 'CIDR'],
  [{ a: [{ 'anything-but': [] }] }, 'anything-but'],
  [{ a: [{ 'anything-but': { exists: true } }] }, 'anything-but'],
  [{ a: [{ wildcard: '*a*b*c*' }] }, '3 wildcards'],
  [{ a: [{ wildcard: 'a\\b' }] }, 'escape'],
  [{ a: [{ 'anything-but': { wildcard: 'a\\\\\\' } }] }, 'escape'],
  [{ a: Array(4).fill({ wildcard: '*a*b*' }) }, '100 points'],
  [{ $or: [{ a: [1] }] }, 'two policies'],
  [{ ...Array(6).fill([1]) }, '5 keys'],
])('rejects the policy %j', async (policy, cause) => {
  await expect(select(pool, 'matches_filter_policy', policy, 'x')).rejects.toMatchObject({
    code: 'TQ102',
    message: expect.stringContaining(cause),
  });
});
