import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { decide } from '../../../src/access/policy/decide.ts';
import { compilePolicy } from '../../../src/access/policy/policy.ts';
import { useDatabase } from '../../support/database.ts';

const database = useDatabase();
const account = '000000000000';
const queueArn = `arn:aws:sqs:us-east-1:${account}:my_queue`;
const topicArn = `arn:aws:sns:us-east-1:${account}:events`;
const tags = { team: 'a_b', Team: 'Ops', size: '5' };

function policyOf(...statements: object[]): string {
  return JSON.stringify({ Version: '2012-10-17', Statement: statements });
}

async function effectOf(policy: string): Promise<string | null> {
  const { rows } = await database.pool.query(
    `select trunkline._queue_policy_effect(
      jsonb_populate_record(null::trunkline.queues, $1), jsonb_populate_record(null::trunkline.topics, $2)
    ) as effect`,
    [
      { account_id: account, name: 'my_queue', policy, tags },
      { account_id: account, name: 'events' },
    ],
  );
  return rows[0].effect;
}

const when = (operator: string, key: string, value: unknown) => ({
  Condition: { [operator]: { [key]: value } },
});

it.each<[object, string | null]>([
  [{}, 'Allow'],
  [{ Principal: { AWS: ['*'] } }, 'Allow'],
  [{ Principal: { AWS: account } }, null],
  [{ Principal: { Service: 's3.amazonaws.com' } }, null],
  [{ Effect: 'Deny', Principal: undefined, NotPrincipal: { AWS: account } }, 'Deny'],
  [
    { Effect: 'Deny', Principal: undefined, NotPrincipal: { Service: ['sns.amazonaws.com'] } },
    null,
  ],
  [when('ArnEquals', 'aws:SourceArn', topicArn), 'Allow'],
  [when('StringEquals', 'AWS:SourceArn', topicArn.replace('us-east', 'eu-west')), 'Allow'],
  [when('ArnLike', 'aws:SourceArn', ['other', 'arn:aws:sns:*:*:ev*']), 'Allow'],
  [when('ArnEquals', 'aws:SourceArn', `${topicArn}2`), null],
  [when('ArnEquals', 'aws:SourceArn', topicArn.replace('sns', 'sqs')), null],
  [when('StringEquals', 'aws:SourceAccount', '111111111111'), null],
  [when('StringEquals', 'aws:SourceAccount', `\${aws:ResourceAccount}`), 'Allow'],
  [when('StringNotEquals', 'aws:SourceAccount', `\${unknown}`), null],
  [{ Effect: 'Deny', ...when('StringEquals', 'aws:SourceAccount', '${') }, 'Deny'],
  [{ Effect: 'Deny', ...when('Bool', 'aws:SecureTransport', false) }, null],
  [{ Condition: { ArnEquals: 'malformed' } }, null],
])('evaluates %j for a delivery', async (parts, effect) => {
  const Principal = { Service: 'sns.amazonaws.com' };
  expect(
    await effectOf(policyOf({ Effect: 'Allow', Principal, Action: 'sqs:SendMessage', ...parts })),
  ).toBe(effect);
});

it('tells the usual policy from similar ones', async () => {
  const usual = {
    Sid: 'topic',
    Effect: 'Allow',
    Principal: { Service: 'sns.amazonaws.com' },
    Action: 'sqs:SendMessage',
    Resource: queueArn,
    ...when('ArnEquals', 'aws:SourceArn', topicArn),
  };
  expect(await effectOf(policyOf(usual))).toBe('Allow');
  expect(await effectOf(policyOf(usual, { ...usual, Effect: 'Deny' }))).toBe('Deny');
  for (const change of [
    { Resource: `${queueArn}2` },
    when('ArnEquals', 'aws:SourceArn', `${topicArn}2`),
    { Condition: { ...usual.Condition, Bool: { 'aws:SecureTransport': false } } },
  ]) {
    expect(await effectOf(policyOf({ ...usual, ...change }))).toBeNull();
  }
});

it.each(['not JSON', '{}', '{"Statement": [1]}', '{"Statement": [[1]]}'])(
  'denies under the invalid policy %s',
  async (policy) => {
    expect(await effectOf(policy)).toBe('Deny');
  },
);

it("agrees with the server's policy engine", async () => {
  const oneOf = fc.constantFrom<string[]>;
  const some = (...values: string[]) =>
    fc.oneof(oneOf(...values), fc.subarray(values, { minLength: 1, maxLength: 2 }));
  const element = (name: string, ...values: string[]) =>
    fc
      .tuple(oneOf(name, name, name, `Not${name}`), some(...values))
      .map(([key, value]) => ({ [key]: value }));
  const condition = (operators: string[], keys: string[], values: string[]) =>
    fc
      .tuple(
        oneOf('', 'ForAllValues:', 'ForAnyValue:'),
        oneOf(...operators),
        oneOf('', 'IfExists'),
        oneOf(...keys, 'aws:SourceVpc'),
        some(...values),
      )
      .map(([set, name, suffix, key, value]) =>
        when(set + name + (name === 'Null' ? '' : suffix), key, value),
      );
  const comparisons = [
    'Equals',
    'NotEquals',
    'LessThan',
    'LessThanEquals',
    'GreaterThan',
    'GreaterThanEquals',
  ];
  const statement = fc
    .tuple(
      fc.record({ Effect: oneOf('Allow', 'Deny'), Principal: oneOf('*') }),
      element('Action', '*', 'SQS:Send*', 'sqs:SendMessag?', 'sqs:PurgeQueue'),
      element(
        'Resource',
        '*',
        queueArn,
        queueArn.replace('east', 'west'),
        'arn:aws:sqs:*:*:m__queue',
      ),
      fc.oneof(
        condition(
          ['StringEquals', 'StringNotEqualsIgnoreCase', 'StringLike', 'StringNotLike', 'ArnLike'],
          ['aws:ResourceTag/TEAM', 'aws:ResourceAccount'],
          ['a_b', 'a%', 'ops', '???', '0*', '\\', '!', account],
        ),
        condition(['Bool', 'Null'], ['aws:SecureTransport'], ['True', 'false']),
        condition(
          comparisons.map((name) => `Numeric${name}`),
          ['aws:ResourceTag/size'],
          ['4', '5.0', '1e1'],
        ),
        condition(
          comparisons.map((name) => `Date${name}`),
          ['aws:CurrentTime', 'aws:EpochTime'],
          ['2001-02', '2999', '2999-01-01T00:00Z', '86400'],
        ),
      ),
    )
    .map((parts): object => Object.assign({}, ...parts));
  await fc.assert(
    fc.property(fc.array(statement, { minLength: 1, maxLength: 2 }), async (statements) => {
      const policy = policyOf(...statements);
      const decision = decide({
        caller: undefined,
        action: 'SendMessage',
        resourceArn: queueArn,
        resourceTags: tags,
        identityPolicy: undefined,
        resourcePolicy: compilePolicy(policy, 'resource'),
        context: { sourceIp: '', isSecure: true, userAgent: undefined, now: new Date() },
      });
      expect(await effectOf(policy)).toBe(decision.statement?.document.Effect ?? null);
    }),
    { numRuns: 400 },
  );
});
