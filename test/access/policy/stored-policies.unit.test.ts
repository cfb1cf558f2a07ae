import { BlockList, isIPv4 } from 'node:net';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { decide } from '../../../src/access/policy/decide.ts';
import { compilePolicy } from '../../../src/access/policy/policy.ts';

/** An upgrade must never open a queue, so the evaluation is compared with a model of that in 1.1.0. */

const accountId = '000000000000';
const resourceArn = `arn:aws:sqs:us-east-1:${accountId}:orders`;
const caller = { accountId, userName: 'ann', arn: `arn:aws:iam::${accountId}:user/ann` };

const some = (...values: string[]) =>
  fc.array(fc.constantFrom(...values), { minLength: 1, maxLength: 2 });

const statement = fc.record({
  Effect: fc.constantFrom('Allow', 'Allow', 'Deny'),
  element: fc.constantFrom('Resource', 'NotResource'),
  patterns: some(
    '*',
    resourceArn,
    `${resourceArn}-2`,
    'arn:aws',
    'arn:aws:sns',
    'arn:aws:sqs',
    'arn:aws:sqs:',
    'arn:aws:sqs:*',
    'arn:*:orders',
    'arn:aws:sqs:*ers',
    'arn:aws:sqs:us-east-1',
    `arn:aws:sqs:*:${accountId}`,
  ),
  operator: fc.constantFrom(
    undefined,
    'IpAddress',
    'NotIpAddress',
    'IpAddressIfExists',
    'ForAllValues:IpAddress',
    'ForAnyValue:NotIpAddress',
  ),
  ranges: some('::/0', '::/64', '::1', '::ffff:0:0/96', '2001:db8::/32', '0.0.0.0/0', '10.0.0.0/8'),
});

type Statement = typeof statement extends fc.Arbitrary<infer Value> ? Value : never;

const family = (address: string) => (isIPv4(address) ? 'ipv4' : 'ipv6');

function matchedBefore({ element, patterns, operator, ranges }: Statement, ip: string): boolean {
  const list = new BlockList();
  for (const [address = '', prefix = 128] of ranges.map((range) => range.split('/'))) {
    list.addSubnet(address, Number(prefix), family(address));
  }
  const isNamed = patterns.some((one) =>
    RegExp(`^${one.replaceAll('*', '.*')}$`).test(resourceArn),
  );
  return (
    isNamed === (element === 'Resource') &&
    (operator === undefined || list.check(ip, family(ip)) !== operator.includes('Not'))
  );
}

function compile(statements: Statement[], kind: 'identity' | 'resource') {
  const Statement = statements.map(({ Effect, element, patterns, operator, ranges }) => ({
    Effect,
    Action: '*',
    [element]: patterns,
    Principal: kind === 'resource' ? '*' : undefined,
    Condition: operator && { [operator]: { 'aws:SourceIp': ranges } },
  }));
  const policy =
    Statement.length > 0 ? compilePolicy(JSON.stringify({ Statement }), kind) : undefined;
  expect(policy?.problem).toBeUndefined();
  return policy;
}

it('admits no request that 1.1.0 refused', async () => {
  const policy = fc.array(statement, { maxLength: 3 });
  const address = fc.constantFrom('10.0.0.1', '127.0.0.1', '::ffff:10.0.0.1', '::1', '2001:db8::1');
  const outcomes = new Set<string>();
  await fc.assert(
    fc.property(policy, policy, address, (ofKey, ofQueue, sourceIp) => {
      const matched = [...ofKey, ...ofQueue].filter((one) => matchedBefore(one, sourceIp));
      const wasAllowed = matched.length > 0 && matched.every(({ Effect }) => Effect === 'Allow');
      const { isAllowed } = decide({
        caller,
        action: 'SendMessage',
        resourceArn,
        isRegionExplicit: true,
        identityPolicy: compile(ofKey, 'identity'),
        resourcePolicy: compile(ofQueue, 'resource'),
        context: { sourceIp, isSecure: false, userAgent: undefined, now: new Date() },
      });
      outcomes.add(`${wasAllowed} → ${isAllowed}`);
      return wasAllowed || !isAllowed;
    }),
    { numRuns: 2_000 },
  );
  expect([...outcomes].sort()).toEqual(['false → false', 'true → false', 'true → true']);
});
