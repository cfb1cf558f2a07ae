import type { SQS } from '@aws-sdk/client-sqs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { jsonClient } from '../../support/clients.ts';
import { useDatabase } from '../../support/database.ts';
import { useServer } from '../../support/server.ts';
import { call } from '../../support/sql-api-calls.ts';

const database = useDatabase();
const server = useServer(database, { region: 'eu-central-1', accountId: '123456789012' });

type Attributes = Record<string, string>;

/** Every way in which a queue gets a policy. */
const ways: [string, (name: string, attributes: Attributes) => Promise<unknown>][] = [
  ['CreateQueue', (QueueName, Attributes) => sqs.createQueue({ QueueName, Attributes })],
  [
    'SetQueueAttributes',
    async (QueueName, { FifoQueue, ...Attributes }) => {
      const created = FifoQueue === undefined ? {} : { FifoQueue };
      const { QueueUrl } = await sqs.createQueue({ QueueName, Attributes: created });
      await sqs.setQueueAttributes({ QueueUrl, Attributes });
    },
  ],
  [
    'create_queue',
    (queue_name, attributes) =>
      call(database.pool, 'create_queue', { queue_name, attributes: JSON.stringify(attributes) }),
  ],
  [
    'set_queue_attributes',
    async (queue_name, { FifoQueue, ...attributes }) => {
      await call(database.pool, 'create_queue', {
        queue_name,
        attributes: JSON.stringify({ FifoQueue }),
      });
      await call(database.pool, 'set_queue_attributes', {
        queue_name,
        attributes: JSON.stringify(attributes),
      });
    },
  ],
];

let lastQueue = 0;
const nextName = () => `source-${++lastQueue}`;
const arnOf = (name: string) => `arn:aws:sqs:eu-central-1:123456789012:${name}`;
const fifo = { FifoQueue: 'true' };

let sqs: SQS;
beforeAll(async () => {
  sqs = jsonClient(server.url);
  const allow = (policy: object) => ({ RedriveAllowPolicy: JSON.stringify(policy) });
  const targets: [string, Attributes][] = [
    ['target', {}],
    ['target.fifo', fifo],
    ['allows-all', allow({ redrivePermission: 'allowAll' })],
    ['denies-all', allow({ redrivePermission: 'denyAll' })],
    [
      'allows-named',
      allow({
        redrivePermission: 'byQueue',
        sourceQueueArns: [arnOf('other'), arnOf('named')],
      }),
    ],
  ];
  for (const [QueueName, Attributes] of targets) {
    await sqs.createQueue({ QueueName, Attributes });
  }
});
afterAll(() => sqs.destroy());

/** As clients write it, so not in the order and not with the spaces that PostgreSQL would give it. */
const policy = (target: string, maxReceiveCount: unknown = 3, more: object = {}) =>
  `{"maxReceiveCount":${JSON.stringify(maxReceiveCount)}, "deadLetterTargetArn":${JSON.stringify(target)}${Object.entries(
    more,
  )
    .map(([name, value]) => `,"${name}":${JSON.stringify(value)}`)
    .join('')}}`;

const countOutOfRange = (count: unknown) =>
  `Invalid value for maxReceiveCount: ${count}, valid values are from 1 to 1000 both inclusive.`;
const notFullyQualified = 'Dead-letter target ARN should be fully qualified ARN.';
const otherKind = 'Dead-letter queue must be same type of queue as the source..';
const notAllowed =
  'Queue does not have permission to use the specified dead-letter queue as its redrive target.';

const wrong: [what: string, policy: string, reason: string, attributes?: Attributes][] = [
  ['no members', '{}', 'Redrive policy does not contain mandatory attribute: maxReceiveCount.'],
  [
    'no target',
    '{"maxReceiveCount":5}',
    'Redrive policy does not contain mandatory attribute: deadLetterTargetArn.',
  ],
  ['a count of 0', policy(arnOf('target'), 0), countOutOfRange(0)],
  ['a count of 1001', policy(arnOf('target'), '1001'), countOutOfRange(1001)],
  ['a negative count', policy(arnOf('target'), -1), countOutOfRange(-1)],
  ['a count with a fraction', policy(arnOf('target'), 1.5), countOutOfRange(1.5)],
  ['a count that is no number', policy(arnOf('target'), 'many'), countOutOfRange('many')],
  ['a URL in place of an ARN', policy('http://localhost/000000000000/target'), notFullyQualified],
  ['an ARN without an account', policy('arn:aws:sqs:eu-central-1::target'), notFullyQualified],
  [
    'another member',
    policy(arnOf('target'), 3, { other: 'x' }),
    'Only following attributes are supported: [maxReceiveCount, deadLetterTargetArn].',
  ],
  [
    'a topic for its target',
    policy('arn:aws:sns:eu-central-1:123456789012:target'),
    'Only SQS queues are valid resources for deadLetterTargetArn.',
  ],
  [
    'a target in another region',
    policy('arn:aws:sqs:us-east-1:123456789012:target'),
    'Dead-letter target must be in same region as the source. TRUNKLINE_REGION is eu-central-1.',
  ],
  [
    'a target of another account',
    policy('arn:aws:sqs:eu-central-1:000000000000:target'),
    'Dead-letter target owner should be same as the source.',
  ],
  ['a missing target', policy(arnOf('missing')), 'Dead letter target does not exist.'],
  ['a FIFO target', policy(arnOf('target.fifo')), otherKind],
  ['a standard target of a FIFO queue', policy(arnOf('target')), otherKind, fifo],
  ['a target that denies all', policy(arnOf('denies-all')), notAllowed],
  ['a target that allows others', policy(arnOf('allows-named')), notAllowed],
];

const unsupportedFormat =
  "Invalid value for the parameter RedriveAllowPolicy. Reason: Amazon SQS can't create the redrive allow policy, as it’s in an unsupported format.";
const refusedAllowPolicy = (value: object, reason: string): [object, string] => [
  value,
  `Value ${JSON.stringify(value)} for parameter RedriveAllowPolicy is invalid. Reason: Amazon SQS can't create the redrive allow policy. ${reason}`,
];
const sourcesMissing =
  'When you specify the byQueue permission type, you must also specify one or more sourceQueueArns values.';
const sourcesUnwanted =
  'To specify one or more source queue ARNs, you must set redrivePermission to byQueue.';
const byQueue = (count: number) => ({
  redrivePermission: 'byQueue',
  sourceQueueArns: Array.from({ length: count }, (_, index) => arnOf(`q${index}`)),
});

const wrongAllowPolicies: [object, string][] = [
  [[], unsupportedFormat],
  [{}, unsupportedFormat],
  [{ redrivePermission: 'sometimes' }, unsupportedFormat],
  [{ redrivePermission: 'allowAll', other: 'x' }, unsupportedFormat],
  [{ redrivePermission: 'byQueue', sourceQueueArns: arnOf('q') }, unsupportedFormat],
  [{ redrivePermission: 'byQueue', sourceQueueArns: [1] }, unsupportedFormat],
  refusedAllowPolicy({ redrivePermission: 'byQueue' }, sourcesMissing),
  refusedAllowPolicy({ ...byQueue(0), sourceQueueArns: null }, sourcesMissing),
  refusedAllowPolicy(
    { ...byQueue(0), sourceQueueArns: ['sqs:orders'] },
    'Each of the sourceQueueArns must have the format arn:<partition>:sqs:<region>:<account-id>:<queue-name>.',
  ),
  refusedAllowPolicy(byQueue(0), sourcesMissing),
  refusedAllowPolicy(byQueue(11), 'The maximum number of source queue ARNs you can specify is 10.'),
  refusedAllowPolicy({ ...byQueue(1), redrivePermission: 'denyAll' }, sourcesUnwanted),
  refusedAllowPolicy({ ...byQueue(1), redrivePermission: 'allowAll' }, sourcesUnwanted),
];

describe.each(ways)('A policy given to %s', (way, give) => {
  const refused = (message: string) => ({
    ...(way.includes('_') ? { code: 'TQ012' } : { name: 'InvalidParameterValue' }),
    message,
  });
  const described = async (queue_name: string) => {
    const [row] = await call<{ get_queue_attributes: Attributes }>(
      database.pool,
      'get_queue_attributes',
      { queue_name },
    );
    return row?.get_queue_attributes ?? {};
  };

  it.each(wrong)('is refused: %s', async (_what, RedrivePolicy, reason, more = {}) => {
    const name = `${nextName()}${more['FifoQueue'] ? '.fifo' : ''}`;
    await expect(give(name, { ...more, RedrivePolicy })).rejects.toMatchObject(
      refused(`Value ${RedrivePolicy} for parameter RedrivePolicy is invalid. Reason: ${reason}`),
    );
  });

  it.each(['no JSON', '[]', '5'])('is refused: %s', async (RedrivePolicy) => {
    await expect(give(nextName(), { RedrivePolicy })).rejects.toMatchObject(
      refused(
        'Invalid value for the parameter RedrivePolicy. Reason: Redrive policy is not a valid JSON map.',
      ),
    );
  });

  it.each([
    ['a number', 1],
    ['a text', '1000'],
  ])('is stored with its count as a number, given as %s', async (_what, count) => {
    const name = nextName();
    await give(name, { RedrivePolicy: policy(arnOf('allows-all'), count) });
    expect(await described(name)).toMatchObject({
      RedrivePolicy: `{"deadLetterTargetArn":"${arnOf('allows-all')}","maxReceiveCount":${Number(count)}}`,
    });
  });

  it('may name a FIFO queue on a FIFO queue, and a queue that allows it by its ARN', async () => {
    await give(`${nextName()}.fifo`, { ...fifo, RedrivePolicy: policy(arnOf('target.fifo')) });
    await give('named', { RedrivePolicy: policy(arnOf('allows-named')) });
    expect(await described('named')).toHaveProperty('RedrivePolicy');
    await call(database.pool, 'delete_queue', { queue_name: 'named' });
  });

  it('is refused by a target that allows only a namesake in another account', async () => {
    const [name, QueueName] = [nextName(), nextName()];
    const sourceQueueArns = [arnOf(name).replace('123456789012', '111111111111')];
    const RedriveAllowPolicy = JSON.stringify({ redrivePermission: 'byQueue', sourceQueueArns });
    await sqs.createQueue({ QueueName, Attributes: { RedriveAllowPolicy } });
    await expect(give(name, { RedrivePolicy: policy(arnOf(QueueName)) })).rejects.toThrow(
      notAllowed,
    );
  });

  it.each(wrongAllowPolicies)('is refused as an allow policy: %j', async (value, message) => {
    await expect(
      give(nextName(), { RedriveAllowPolicy: JSON.stringify(value) }),
    ).rejects.toMatchObject(refused(message));
  });

  it('is stored as an allow policy with its text, until it is set empty', async () => {
    const queue_name = nextName();
    const RedriveAllowPolicy = JSON.stringify(byQueue(10), null, 1);
    await give(queue_name, { RedriveAllowPolicy });
    expect(await described(queue_name)).toMatchObject({ RedriveAllowPolicy });
    await call(database.pool, 'set_queue_attributes', {
      queue_name,
      attributes: '{"RedriveAllowPolicy": ""}',
    });
    expect(await described(queue_name)).not.toHaveProperty('RedriveAllowPolicy');
  });
});

it('may name its own queue once the queue exists, whatever its allow policy says', async () => {
  const queue_name = nextName();
  const attributes = JSON.stringify({
    RedrivePolicy: policy(arnOf(queue_name)),
    RedriveAllowPolicy: '{"redrivePermission":"denyAll"}',
  });
  await expect(
    call(database.pool, 'create_queue', { queue_name, attributes }),
  ).rejects.toMatchObject({ message: expect.stringMatching(/target does not exist\.$/) });
  await call(database.pool, 'create_queue', { queue_name });
  await call(database.pool, 'set_queue_attributes', { queue_name, attributes });
});
