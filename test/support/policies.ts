import type { PolicyKind } from '../../src/access/policy/model.ts';

/** Policies that can be evaluated or not, for the server and the database to agree on. */

export interface ExamplePolicy {
  kind: PolicyKind;
  document: string;
}

const account = '000000000000';
const queueArn = `arn:aws:sqs:us-east-1:${account}:orders`;
const ofKey = { Effect: 'Allow', Action: 'sqs:SendMessage', Resource: '*' };
const ofQueue = { ...ofKey, Principal: '*' };

const example = (kind: PolicyKind, document: unknown): ExamplePolicy => ({
  kind,
  document: typeof document === 'string' ? document : JSON.stringify(document),
});
const queuePolicy = (parts: object) => example('resource', { Statement: { ...ofQueue, ...parts } });
const keyPolicy = (parts: object) => example('identity', { Statement: { ...ofKey, ...parts } });
const condition = (operator: string, key: string, value: unknown) =>
  queuePolicy({ Condition: { [operator]: { [key]: value } } });

export const acceptedPolicies: ExamplePolicy[] = [
  example('resource', { Version: '2012-10-17', Id: 'id', Statement: [ofQueue, ofQueue] }),
  example('resource', { Version: '2008-10-17', Statement: ofQueue }),
  example(
    'identity',
    JSON.stringify({ Statement: ofKey }, null, '\t').replace('Allow', '\\u0041llow'),
  ),
  ...[
    { Sid: '' },
    { Sid: 'ünïcödé 🐘' },
    { Principal: { AWS: '*' } },
    { Principal: { AWS: [account, `arn:aws:iam::${account}:root`] } },
    {
      Principal: { AWS: [`arn:aws:iam::${account}:user/team/alice`], Service: 'sns.amazonaws.com' },
    },
    { Principal: { AWS: `arn:aws:iam::${account}:role/worker` } },
    { Effect: 'Deny', Principal: undefined, NotPrincipal: { AWS: account } },
    { Condition: {} },
    { Sid: 'a":\\' },
    { Principal: { Federated: 'cognito-identity.amazonaws.com', CanonicalUser: ['79a59df9'] } },
    {
      Principal: { AWS: ['AIDAJDPLRKLG7UEXAMPLE', `arn:aws-cn:sts::${account}:assumed-role/a/b`] },
    },
    ...[undefined, '', 'orders', 'arn:aws:s3:::bucket'].map((Resource) => ({ Resource })),
  ].map(queuePolicy),
  ...[
    { Effect: 'Deny' },
    { Action: '*' },
    { Action: ['sqs:SendMessageBatch', 'kms:GenerateDataKey*', 'execute-api:Invoke'] },
    {
      Resource: ['arn:aws:sqs:us-east-1:*', 'arn:aws:s3:::bucket', `${queueArn}-\${aws:username}`],
    },
    { Action: ['SQS:*', 'sqs:sendmessage', 'sqs:Get*', 'sqs:*Queue?', 'sqs:TagQueue'] },
    { Action: undefined, NotAction: 'sqs:DeleteQueue' },
    { Resource: ['arn:aws:sqs:*', queueArn, `arn:aws:sqs:*:${account}:orders-?.fifo`] },
    { Resource: 'arn:*:sqs:*:*:*' },
    { Resource: undefined, NotResource: queueArn },
  ].map(keyPolicy),
  condition('ArnEquals', 'aws:SourceArn', `arn:aws:sns:us-east-1:${account}:topic`),
  condition('ArnLike', 'AWS:SourceARN', ['arn:aws:s3:::bucket', 'arn:aws:sns:*:*:*:more']),
  condition('StringLike', 'aws:PrincipalArn', 'anything*'),
  condition('StringNotEqualsIfExists', 'aws:SourceVpce', 'vpce-1'),
  condition('Bool', 'aws:SecureTransport', false),
  condition('Bool', 'aws:SecureTransport', 'False'),
  condition('ArnLike', 'aws:SourceArn', '*'),
  condition('StringEquals', 'aws:SourceAccount', 111122223333),
  condition('StringEquals', 'a\nb', []),
  condition('NumericLessThan', 's3:TlsVersion', [1.2, '-1', 1e-7]),
  ...[
    '2026',
    '2026-01',
    '2026-01-01',
    '2026-01-01T00:00:00',
    '2026-01-01T00:00:00.5+0100',
    1700000000,
  ].map((time) => condition('DateLessThan', 'aws:CurrentTime', time)),
  condition('Bool', 'aws:SecureTransport', 'true'),
  condition('DateLessThan', 'aws:CurrentTime', '2026-02-30T23:59Z'),
  condition('DateGreaterThanEquals', 'aws:CurrentTime', '2026-12-31T23:59:59Z'),
  ...['10.0.0.0/8', '127.0.0.1', '0.0.0.0/0', '2001:DB8::/32', '::1', '::ffff:10.0.0.1/128'].map(
    (range) => condition('IpAddress', 'aws:SourceIp', range),
  ),
];

export const refusedPolicies: ExamplePolicy[] = [
  ...['', 'none', '[]', 'null', '{', '{}', '['.repeat(4_000), '{"a":'.repeat(1_000)].map(
    (document) => example('resource', document),
  ),
  ...[
    { Version: '2012-10-18', Statement: ofQueue },
    { Version: null, Statement: ofQueue },
    { Id: 1, Statement: ofQueue },
    { Statement: [] },
    { Statement: [[ofQueue]] },
    { Statement: [ofQueue, null] },
    { Statement: ofKey },
    { Statement: ofQueue, Statements: [] },
    { Statement: ofQueue, constructor: 1 },
  ].map((document) => example('resource', document)),
  ...[
    { Comment: 'x' },
    { sid: 'x' },
    { Sid: null },
    { NotPrincipal: '*' },
    { Principal: undefined, NotPrincipal: '*' },
    { Principal: 'everyone' },
    { Principal: ['*'] },
    { Principal: {} },
    { Principal: { AWS: [] } },
    { Principal: { aws: '*' } },
    { Principal: { Service: '*' } },
    ...[
      '',
      'alice',
      '1234',
      1,
      'arn:aws:iam::*:root',
      `arn:aws:iam::${account}:user/*`,
      `arn:aws:iam::${account}:group/all`,
      `arn:aws:iam::${account}:root\n`,
    ].map((AWS) => ({ Principal: { AWS } })),
    { Condition: null },
    { Condition: { 'a\nb': null } },
    { Resource: null },
    { Resource: [] },
    { NotResource: '*' },
    ...['sqs:SendMessageBatch', 'sqs:Send_essage', 'sqs:Foo*', 'kms:*'].map((Action) => ({
      Action,
    })),
    { Condition: [] },
    { Condition: { Bool: true } },
    { Condition: { Bool: [] } },
  ].map(queuePolicy),
  ...[
    { Principal: '*' },
    { Effect: 'allow' },
    { Effect: ['Allow'] },
    { Effect: undefined },
    { Action: undefined },
    { NotAction: 'sqs:SendMessage' },
    ...[
      [],
      [1],
      null,
      {},
      '',
      '**',
      'sqs:',
      'sqs:Send Message',
      'SendMessage',
      '*:SendMessage',
    ].map((Action) => ({ Action })),
    { Resource: undefined },
    { NotResource: '*' },
    ...[[], '', 'orders', 'orders*', `https://sqs.us-east-1.amazonaws.com/${account}/orders`].map(
      (Resource) => ({ Resource }),
    ),
  ].map(keyPolicy),
  ...[
    ['stringEquals', 'aws:UserAgent', 'x'],
    ['StringEqual', 'aws:UserAgent', 'x'],
    ['StringEqualsIfExistsIfExists', 'aws:UserAgent', 'x'],
    ['ForAnyValues:StringEquals', 'aws:UserAgent', 'x'],
    ['NumericEquals', 'aws:UserAgent', 'one'],
    ['NullIfExists', 'aws:UserAgent', 'true'],
    ['Null', 'aws:UserAgent', 'x'],
    ['constructor', 'aws:UserAgent', 'x'],
  ].map(([operator = '', key = '', value]) => condition(operator, key, value)),
  condition('StringEquals', 'a\nb', null),
  ...[null, 1e21, {}, ['x', null], [['x']]].map((value) =>
    condition('StringEquals', 'aws:UserAgent', value),
  ),
  ...['', 'yes', '1', ['true', 'x']].map((value) =>
    condition('Bool', 'aws:SecureTransport', value),
  ),
  ...['', 'now', '2026-13-01T00:00Z', '2026-01-01T24:00Z', '2026-01-01 00:00Z'].map((value) =>
    condition('DateLessThan', 'aws:CurrentTime', value),
  ),
  ...[
    '',
    '*',
    'localhost',
    '10/8',
    '10.0.0/24',
    '10.0.0.0/33',
    '10.0.0.0/',
    '10.0.0.0/-1',
    '::1.2.3.4/01',
    '256.1.1.1',
    '010.0.0.1',
    '10.0.0.01',
    '::ffff:10.00.0.1',
    '::1:',
    '1.2.3.4.5',
    '::1/129',
    ':::',
    '1::2::3',
    '12345::',
    'fe80::1%eth0',
    ' 10.0.0.1',
    '10.0.0.1\n',
  ].map((value) => condition('IpAddress', 'aws:SourceIp', value)),
];

/** Values with which operators of a type can compare. */
const values = {
  Arn: queueArn,
  Binary: 'eA==',
  Bool: 'true',
  Null: 'true',
  Date: '2026-01-01T00:00Z',
  IpAddress: '10.0.0.0/8',
  Numeric: '1',
  String: 'x',
};

const comparisons = [
  ...['', 'Equals', 'Like', 'EqualsIgnoreCase'],
  ...['LessThan', 'LessThanEquals', 'GreaterThan', 'GreaterThanEquals'],
];

/** Every operator that IAM has, and some that it has not, with every qualifier. */
export const policiesWithConditions: ExamplePolicy[] = Object.entries(values).flatMap(
  ([type, value]) =>
    comparisons
      .flatMap((comparison) => [
        `${type}${comparison}`,
        `${type}Not${comparison}`,
        `Not${type}${comparison}`,
      ])
      .flatMap((operator) => [operator, `${operator}IfExists`])
      .flatMap((operator) => [operator, `ForAllValues:${operator}`, `ForAnyValue:${operator}`])
      .map((operator) => condition(operator, 'aws:username', value)),
);
