import { describe, expect, it } from 'vitest';
import { accessDenied, decide } from '../../../src/access/policy/decide.ts';
import type { AccessQuestion, Caller, PolicyKind } from '../../../src/access/policy/model.ts';
import { compilePolicy } from '../../../src/access/policy/policy.ts';

const own = '000000000000';
const other = '111122223333';
const queueArn = `arn:aws:sqs:us-east-1:${own}:orders`;

const user = (accountId: string, userName: string): Caller => ({
  accountId,
  userName,
  arn: `arn:aws:iam::${accountId}:user/${userName}`,
});
const root = (accountId: string): Caller => ({ accountId, arn: `arn:aws:iam::${accountId}:root` });
const alice = user(own, 'alice');
const carol = user(other, 'carol');

type Statement = Record<string, unknown>;

const compile = (kind: PolicyKind, statements: Statement[] | undefined, Version: string) => {
  const policy =
    statements && compilePolicy(JSON.stringify({ Version, Statement: statements }), kind);
  expect(policy?.problem).toBeUndefined();
  return policy;
};

interface Case extends Partial<Omit<AccessQuestion, 'context'>> {
  version?: string;
  key?: Statement[];
  queue?: Statement[];
  context?: Partial<AccessQuestion['context']>;
}

function ask({ key, queue, context, version = '2012-10-17', ...given }: Case): AccessQuestion {
  return {
    caller: alice,
    action: 'SendMessage',
    resourceArn: queueArn,
    ...given,
    identityPolicy: compile('identity', key, version),
    resourcePolicy: compile('resource', queue, version),
    context: {
      sourceIp: '127.0.0.1',
      isSecure: false,
      userAgent: 'aws-cli/2.0',
      now: new Date('2026-06-01T12:00:00Z'),
      ...context,
    },
  };
}

/** Returns a decision in words, such as `allowed by identity 1`. */
function outcome(given: Case): string {
  const { isAllowed, policy, statement } = decide(ask(given));
  return `${isAllowed ? 'allowed' : 'denied'} by ${policy} ${statement?.label ?? 'default'}`;
}

const allow = (parts: Statement = {}) => ({
  Sid: 'allow',
  Effect: 'Allow',
  Action: 'sqs:SendMessage',
  Resource: '*',
  ...parts,
});
const deny = (parts: Statement = {}) => allow({ Sid: 'deny', Effect: 'Deny', ...parts });
const everyone = { Principal: '*' };
const ownAccount = { Principal: { AWS: own } };
const otherAccount = { Principal: { AWS: `arn:aws:iam::${other}:root` } };

describe('A decision', () => {
  it.each<[string, Case, string]>([
    ['nothing', {}, 'denied by identity default'],
    ['its key', { key: [allow()] }, 'allowed by identity allow'],
    ['its queue', { queue: [allow(everyone)] }, 'allowed by resource allow'],
    ['both', { key: [allow()], queue: [allow(everyone)] }, 'allowed by identity allow'],
    [
      'the queue for its user',
      { queue: [allow({ Principal: { AWS: ['999999999999', alice.arn] } })] },
      'allowed by resource allow',
    ],
    [
      'the queue for another user',
      { queue: [allow({ Principal: { AWS: `${alice.arn}2` } })] },
      'denied by identity default',
    ],
    ['the queue for its account', { queue: [allow(ownAccount)] }, 'denied by identity default'],
    [
      'the queue for its account, as root',
      { caller: root(own), queue: [allow(ownAccount)] },
      'allowed by resource allow',
    ],
    ['its key, unless the key denies it', { key: [allow(), deny()] }, 'denied by identity deny'],
    [
      'its key, unless the queue denies it',
      { key: [allow()], queue: [deny(ownAccount)] },
      'denied by resource deny',
    ],
    [
      'its queue, unless the key denies it',
      { key: [deny()], queue: [allow(everyone)] },
      'denied by identity deny',
    ],
    [
      'its queue, unless the queue denies it',
      { queue: [allow(everyone), deny(everyone)] },
      'denied by resource deny',
    ],
  ])('lets a user of the same account do what is allowed by %s', (_what, given, expected) => {
    expect(outcome(given)).toBe(expected);
  });

  it.each<[string, Case, string]>([
    ['nothing', {}, 'denied by resource default'],
    ['its key', { key: [allow()] }, 'denied by resource default'],
    ['the queue', { queue: [allow(everyone)] }, 'denied by identity default'],
    ['both', { key: [allow()], queue: [allow(otherAccount)] }, 'allowed by resource allow'],
    [
      'both, for its user',
      { key: [allow()], queue: [allow({ Principal: { AWS: carol.arn } })] },
      'allowed by resource allow',
    ],
    [
      'both, unless the queue denies it',
      { key: [allow()], queue: [allow(everyone), deny(otherAccount)] },
      'denied by resource deny',
    ],
    [
      'both, unless only the account of the queue can do it',
      {
        action: 'SetQueueAttributes',
        key: [allow({ Action: '*' })],
        queue: [allow({ ...everyone, Action: 'sqs:*' })],
      },
      'denied by resource default',
    ],
  ])('lets a user of another account do what is allowed by %s', (_what, given, expected) => {
    expect(outcome({ caller: carol, ...given })).toBe(expected);
  });

  it.each<[string, Case, string]>([
    ['everyone', { queue: [allow(everyone)] }, 'allowed by resource allow'],
    [
      'everyone, in the other form',
      { queue: [allow({ Principal: { AWS: '*' } })] },
      'allowed by resource allow',
    ],
    ['accounts', { queue: [allow(ownAccount), allow(otherAccount)] }, 'denied by resource default'],
    [
      'services',
      { queue: [allow({ Principal: { Service: 'sns.amazonaws.com' } })] },
      'denied by resource default',
    ],
  ])('lets a stranger do what the queue allows %s', (_what, given, expected) => {
    expect(outcome({ caller: undefined, ...given })).toBe(expected);
  });

  it.each<[string, Caller | undefined, string[], boolean]>([
    ['a user that is listed with its account', alice, [own, alice.arn], true],
    ['a user that is listed without its account', alice, [alice.arn], false],
    ['a user whose account is listed', alice, [own], false],
    ['the root user of an account that is listed', root(own), [own], true],
    ['others', carol, [own, alice.arn], false],
    ['strangers', undefined, [own, alice.arn], false],
    ['anybody when everyone is listed', undefined, ['*'], true],
  ])('denies by NotPrincipal, or spares: %s', (_what, caller, AWS, isSpared) => {
    const denial = deny({ NotPrincipal: { AWS } });
    const given = { caller, key: [allow()], queue: [allow(everyone), denial] };
    expect(decide(ask(given)).isAllowed).toBe(isSpared);
  });

  it('names the place of a statement without a Sid', () => {
    expect(outcome({ key: [deny({ Action: 'sqs:TagQueue' }), allow({ Sid: undefined })] })).toBe(
      'allowed by identity 2',
    );
  });
});

describe('A statement', () => {
  it.each<[Statement, string, boolean]>([
    [{ Action: '*' }, 'SendMessage', true],
    [{ Action: 'SQS:sendMESSAGE' }, 'SendMessage', true],
    [{ Action: ['sqs:TagQueue', 'sqs:*Message'] }, 'SendMessage', true],
    [{ Action: 'sqs:?endMessage' }, 'SendMessage', true],
    [{ Action: ['sqs:SendMessageBatch', 'kms:*'] }, 'SendMessage', false],
    [{ Action: undefined, NotAction: 'iam:*' }, 'SendMessage', true],
    [{ Action: 'sqs:Get*' }, 'SendMessage', false],
    [{ Action: undefined, NotAction: 'sqs:Send*' }, 'SendMessage', false],
    [{ Action: undefined, NotAction: 'sqs:Get*' }, 'SendMessage', true],
    [{ Action: undefined, NotAction: '*' }, 'SendMessage', false],
  ])('with %o is about %s: %s', (parts, action, isAllowed) => {
    expect(decide(ask({ action, key: [allow(parts)] })).isAllowed).toBe(isAllowed);
  });

  it.each<[Statement, boolean]>([
    [{ Resource: queueArn }, true],
    [{ Resource: ['arn:aws:sqs:*:*:x', `arn:aws:sqs:*:${own}:ord*`] }, true],
    [{ Resource: 'arn:aws:sqs:*' }, true],
    [{ Resource: `${queueArn}?` }, false],
    [{ Resource: queueArn.toUpperCase().replace('ARN:AWS:SQS', 'arn:aws:sqs') }, false],
    [{ Resource: `arn:aws:sqs:*:${other}:*` }, false],
    [{ Resource: undefined, NotResource: queueArn }, false],
    [{ Resource: undefined, NotResource: `${queueArn}.fifo` }, true],
  ])('with %o is about the queue: %s', (parts, isAllowed) => {
    expect(decide(ask({ key: [allow(parts)] })).isAllowed).toBe(isAllowed);
  });

  it('is about the account when it is about all its queues', () => {
    const listing = { action: 'ListQueues', resourceArn: `arn:aws:sqs:us-east-1:${own}:` };
    const key = (Resource: string) => [allow({ Action: 'sqs:ListQueues', Resource })];
    expect(outcome({ ...listing, key: key(`arn:aws:sqs:*:${own}:*`) })).toMatch('allowed');
    expect(outcome({ ...listing, key: key(queueArn) })).toMatch('denied');
  });

  it.each<[string, string, unknown, boolean]>([
    ['ArnEquals', 'aws:PrincipalArn', `arn:aws:iam::${own}:user/*`, true],
    ['ArnNotLike', 'aws:PrincipalArn', `arn:aws:iam::${own}:user/*`, false],
    ['ArnLike', 'aws:PrincipalArn', 'arn:aws:iam::*:role/*', false],
    ['StringLike', 'aws:PrincipalArn', '*/alice', true],
    ['StringEquals', 'aws:PrincipalAccount', [other, own], true],
    ['StringEquals', 'aws:username', 'Alice', false],
    ['StringEqualsIgnoreCase', 'AWS:UserName', 'Alice', true],
    ['StringNotEquals', 'aws:username', ['alice', 'bob'], false],
    ['StringNotEqualsIgnoreCase', 'aws:username', ['bob', 'carol'], true],
    ['StringLike', 'aws:UserAgent', 'aws-cli/?.*', true],
    ['StringNotLike', 'aws:UserAgent', 'aws-cli/*', false],
    ['Bool', 'aws:SecureTransport', false, true],
    ['Bool', 'aws:SecureTransport', 'true', false],
    ['Bool', 'aws:PrincipalIsAWSService', 'false', true],
    ['IpAddress', 'aws:SourceIp', ['10.0.0.0/8', '127.0.0.1'], true],
    ['IpAddress', 'aws:SourceIp', ['10.0.0.0/8', '::1'], false],
    ['NotIpAddress', 'aws:SourceIp', '127.0.0.0/8', false],
    ['DateGreaterThan', 'aws:CurrentTime', '2026-06-01T11:59Z', true],
    ['DateGreaterThan', 'aws:CurrentTime', '2026-06-01T12:00Z', false],
    ['DateGreaterThanEquals', 'aws:CurrentTime', '2026-06-01T12:00:00Z', true],
    ['DateLessThan', 'aws:CurrentTime', '2026-06-01T12:00:01Z', true],
    ['DateLessThanEquals', 'aws:CurrentTime', '2026-06-01T11:59:59Z', false],
    ['DateLessThanEquals', 'aws:CurrentTime', '2026-06-01T12:00Z', true],
    ['DateLessThan', 'aws:CurrentTime', '2026-06-01T12:00Z', false],
    ['DateNotEquals', 'aws:CurrentTime', '2026-06-01T12:00Z', false],
    ['ArnEquals', 'aws:SourceArn', 'arn:aws:sns:*:*:*', false],
    ['ArnEqualsIfExists', 'aws:SourceArn', 'arn:aws:sns:*:*:*', true],
    ['StringEquals', 'aws:SourceAccount', own, false],
    ['StringNotEquals', 'aws:SourceAccount', own, true],
    ['StringNotEqualsIfExists', 'aws:SourceAccount', own, true],
    ['StringEqualsIfExists', 'aws:username', 'bob', false],
    ['StringEquals', 'aws:SecureTransport', 'false', true],
    ['Bool', 'aws:SecureTransport', 'False', true],
    ['Bool', 'aws:MultiFactorAuthPresent', false, false],
    ['BoolIfExists', 'aws:MultiFactorAuthPresent', false, true],
    ['Null', 'aws:SourceArn', true, true],
    ['Null', 'aws:SourceArn', false, false],
    ['Null', 'aws:username', true, false],
    ['Null', 'aws:username', false, true],
    ['ForAllValues:ArnEquals', 'aws:SourceArn', queueArn, true],
    ['ForAnyValue:ArnNotEquals', 'aws:SourceArn', queueArn, false],
    ['ForAllValues:StringEquals', 'aws:username', 'bob', false],
    ['ForAllValues:StringEquals', 'aws:TagKeys', ['team', 'cost', 'other'], true],
    ['ForAllValues:StringEquals', 'aws:TagKeys', 'team', false],
    ['ForAllValues:StringNotEquals', 'aws:TagKeys', 'team', false],
    ['ForAnyValue:StringEquals', 'aws:TagKeys', 'team', true],
    ['ForAnyValue:StringNotEquals', 'aws:TagKeys', 'team', true],
    ['ArnLike', 'aws:PrincipalArn', 'arn:aws:*:user/alice', false],
    ['NumericEquals', 'aws:EpochTime', 1780315200, true],
    ['NumericNotEquals', 'aws:EpochTime', 1780315200, false],
    ['NumericGreaterThan', 'aws:EpochTime', '9', true],
    ['NumericLessThan', 'aws:username', 1, false],
    ['DateEquals', 'aws:CurrentTime', 1780315200, true],
    ['DateEquals', 'aws:EpochTime', '2026-06-01T14:00:00.000+02:00', true],
    ['DateLessThan', 'aws:CurrentTime', '2026-06-02', true],
    ['StringEquals', 'aws:RequestedRegion', 'us-east-1', true],
    ['StringEquals', 'aws:ResourceAccount', `\${aws:PrincipalAccount}`, true],
    ['StringEquals', 'aws:username', `\${aws:PrincipalTag/name, 'alice'}`, true],
    ['StringLike', 'aws:username', `*\${aws:PrincipalTag/name}`, false],
    ['StringNotEquals', 'aws:username', `\${aws:PrincipalTag/name}`, true],
    ['StringLike', 'aws:username', `\${aws:ResourceTag/star}`, false],
    ['StringLike', 'aws:ResourceTag/star', `\${*}`, true],
    ['StringEquals', 'aws:ResourceTag/star', `\${*}`, true],
  ])('with the condition %s %s %o is met: %s', (operator, key, value, isAllowed) => {
    const Condition = { [operator]: { [key]: value } };
    const tags = { resourceTags: { Star: '*' }, tagChange: { keys: ['team', 'cost'] } };
    expect(decide(ask({ ...tags, key: [allow({ Condition })] })).isAllowed).toBe(isAllowed);
  });

  it('has variables only in version 2012-10-17', () => {
    const given = {
      resourceArn: `${queueArn}-alice`,
      key: [allow({ Resource: `${queueArn}-\${aws:username}` })],
    };
    expect(outcome(given)).toMatch('allowed');
    expect(outcome({ ...given, caller: user(own, 'bob') })).toMatch('denied');
    expect(outcome({ ...given, version: '2008-10-17' })).toMatch('denied');
  });

  const elsewhere = `arn:aws-cn:sqs:cn-north-1:${own}:orders`;

  it.each<[string | undefined, boolean, string]>([
    [undefined, true, 'denied'],
    ['orders', false, 'allowed'],
    [elsewhere, false, 'denied'],
    [elsewhere, true, 'allowed'],
    [elsewhere.replace(own, other), false, 'allowed'],
  ])(
    "in a queue's Deny of %s (explicit region: %s) leaves the request %s",
    (Resource, isRegionExplicit, expected) => {
      const queue = [deny({ ...everyone, Resource })];
      expect(outcome({ key: [allow()], queue, isRegionExplicit })).toMatch(expected);
    },
  );

  it("matches another region's ARN whose final wildcard spans the account and the name", () => {
    const queue = [deny({ ...everyone, Resource: 'arn:aws:sqs:eu-west-1:*' })];
    expect(outcome({ key: [allow()], queue })).toMatch('denied');
    expect(outcome({ key: [allow()], queue, isRegionExplicit: true })).toMatch('allowed');
  });

  it("of a key can only restrict access with another region's ARN", () => {
    expect(outcome({ key: [allow({ Resource: elsewhere })] })).toMatch('denied');
    expect(outcome({ key: [allow(), deny({ Resource: elsewhere })] })).toMatch('denied');
    expect(outcome({ key: [allow({ Resource: undefined, NotResource: elsewhere })] })).toMatch(
      'denied',
    );
  });

  it.each<[string, string, Case]>([
    ['aws:TagKeys', '*?b*', { tagChange: { keys: Array(1_000).fill('a') } }],
    ['aws:username', `\${aws:UserAgent}`, { context: { userAgent: 'a'.repeat(512) } }],
  ])('denies a request that multiplies the cost of matching %s', (name, pattern, request) => {
    const key = [
      allow(),
      deny({ Condition: { StringLike: { [name]: Array(100).fill(pattern) } } }),
    ];
    expect(outcome({ key })).toMatch('allowed');
    const question = ask({ key, ...request });
    expect(decide(question).isAllowed).toBe(false);
    expect(accessDenied(question, decide(question)).message).toMatch('too costly');
  });

  it('needs all its conditions', () => {
    const holds = { 'aws:username': 'alice' };
    const fails = { 'aws:PrincipalAccount': other };
    const allowed = (Condition: object) => decide(ask({ key: [allow({ Condition })] })).isAllowed;
    expect(allowed({ StringEquals: holds, StringLike: holds })).toBe(true);
    expect(allowed({ StringEquals: { ...holds, ...fails } })).toBe(false);
    expect(allowed({ StringEquals: holds, StringLike: fails })).toBe(false);
  });

  it.each([
    ['::ffff:10.1.2.3', true],
    ['10.255.255.255', true],
    ['11.0.0.0', false],
    ['2001:db8::1', true],
    ['2001:DB8:FFFF::', true],
    ['2001:db9::1', false],
    ['unknown', false],
  ])('knows the range of the address %s', (sourceIp, isAllowed) => {
    const Condition = { IpAddress: { 'aws:SourceIp': ['10.0.0.0/8', '2001:db8::/32'] } };
    const question = ask({ key: [allow({ Condition })], context: { sourceIp } });
    expect(decide(question).isAllowed).toBe(isAllowed);
  });
});

describe('The range ::/0', () => {
  const on = (operator: string, ranges = ['192.0.2.0/24', '::/0']) => ({
    Condition: { [operator]: { 'aws:SourceIp': ranges } },
  });
  const admitted = (...key: Statement[]) =>
    ['127.0.0.1', '::ffff:127.0.0.1', '::ffff:192.0.2.1', '2001:db8::1'].filter(
      (sourceIp) => decide(ask({ key, context: { sourceIp } })).isAllowed,
    );

  it('admits no IPv4 client', () => {
    const expected = ['::ffff:192.0.2.1', '2001:db8::1'];
    expect(admitted(allow(on('IpAddress')))).toEqual(expected);
    expect(admitted(allow(), deny(on('NotIpAddress')))).toEqual(expected);
  });

  it('refuses every client', () => {
    expect(admitted(allow(), deny(on('IpAddress', ['::/0'])))).toEqual([]);
    expect(admitted(allow(on('NotIpAddress', ['::/0'])))).toEqual([]);
  });

  it('differs from an IPv4 range in the notation of IPv6', () => {
    expect(admitted(allow(on('IpAddress', ['::ffff:127.0.0.0/104'])))).toEqual([
      '127.0.0.1',
      '::ffff:127.0.0.1',
    ]);
  });
});

describe("A short ARN in a key's policy", () => {
  const isAllowed = (...key: Statement[]) => decide(ask({ key })).isAllowed;
  const except = (NotResource: string) => ({ Resource: undefined, NotResource });

  it.each([
    'arn:aws',
    'arn:aws:sqs',
    'arn:aws:sqs:eu-west-1',
    `arn:aws:sqs:us-east-1:${own}`,
    `arn:aws:sqs:*:\${aws:PrincipalAccount}`,
  ])('takes access away, and grants none: %s', (Resource) => {
    expect(isAllowed(allow(), deny({ Resource }))).toBe(false);
    expect(isAllowed(allow(except(Resource)))).toBe(false);
    expect(isAllowed(allow({ Resource }))).toBe(false);
    expect(isAllowed(allow(), deny(except(Resource)))).toBe(false);
  });

  it.each(['arn:aws:sns', 'arn:aws:sq', `arn:aws:sqs:us-east-1:${other}`])(
    'leaves other resources alone: %s',
    (Resource) => {
      expect(isAllowed(allow(), deny({ Resource }))).toBe(true);
      expect(isAllowed(allow(except(Resource)))).toBe(true);
    },
  );
});

describe('A denied request', () => {
  const textOf = (given: Case) => {
    const question = ask(given);
    return accessDenied(question, decide(question)).message;
  };
  const start = (arn: string) =>
    `User: ${arn} is not authorized to perform: sqs:sendmessage on resource: ${queueArn}`;

  it('gets the text of AWS', () => {
    expect(textOf({})).toBe(
      `${start(alice.arn)} because no identity-based policy allows the sqs:sendmessage action`,
    );
    expect(textOf({ caller: carol, key: [allow()] })).toBe(
      `${start(carol.arn)} because no resource-based policy allows the sqs:sendmessage action`,
    );
    expect(textOf({ key: [deny()] })).toBe(
      `${start(alice.arn)} with an explicit deny in an identity-based policy`,
    );
    expect(textOf({ caller: undefined, queue: [deny(everyone)] })).toBe(
      `${start('anonymous')} with an explicit deny in a resource-based policy`,
    );
  });
});
