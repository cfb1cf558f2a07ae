import aws4 from 'aws4';
import { expect, it } from 'vitest';
import { identityPolicy } from '../../../src/cli/keys.ts';
import {
  otherAccount,
  ownAccount,
  policyOf,
  rootKey,
  TestKeys,
  useGuardedServer,
} from '../../access/access-keys.ts';
import type { Credentials } from '../../support/clients.ts';
import { type Answer, element, send, sendForm, xmlError } from '../../support/protocol-requests.ts';
import { openClients, outcomeOf } from './clients.ts';

const server = useGuardedServer();
const denied = '403 AuthorizationError';
const queueArn = `arn:aws:sqs:us-east-1:${ownAccount}:orders`;

const issueKey = (policy: string, accountId = ownAccount) =>
  new TestKeys(server.database).issue(policy, { accountId });
const openWith = async (policy: string, accountId?: string) =>
  openClients(server.url, await issueKey(policy, accountId));
const admitting = (topicArn: string) =>
  policyOf({
    Principal: { Service: 'sns.amazonaws.com' },
    Condition: { ArnEquals: { 'aws:SourceArn': topicArn } },
  });

function sendSigned(
  service: string,
  key: Credentials,
  parameters: Record<string, string>,
): Promise<Answer> {
  const { host } = new URL(server.url);
  const { path } = aws4.sign(
    { service, host, path: `/?${new URLSearchParams(parameters)}`, signQuery: true },
    key,
  );
  return send(server.url + path);
}

it.each([
  ['--queues', identityPolicy({ queues: ['orders*'] }, ownAccount)],
  ['--allow', identityPolicy({ allow: ['send'] }, ownAccount)],
  ['sqs:* on every resource', policyOf({})],
  ['every action on a queue', policyOf({ Action: '*', Resource: queueArn })],
])('denies all 19 actions to a key with %s', async (_, policy) => {
  const root = openClients(server.url, rootKey);
  const TopicArn = await root.createTopic('orders');
  // Stores the default policy, whose principal is everyone.
  const { Attributes } = await root.sns.getTopicAttributes({ TopicArn });
  await root.sns.setTopicAttributes({
    TopicArn,
    AttributeName: 'Policy',
    AttributeValue: Attributes?.['Policy'],
  });
  const SubscriptionArn = await root.subscribe(TopicArn, queueArn);
  const parameters = {
    Version: '2010-03-31',
    Name: 'orders',
    TopicArn,
    ResourceArn: TopicArn,
    SubscriptionArn,
  };
  const key = await issueKey(policy);
  const actions = `CreateTopic DeleteTopic ListTopics GetTopicAttributes SetTopicAttributes Subscribe
    ConfirmSubscription Unsubscribe ListSubscriptions ListSubscriptionsByTopic GetSubscriptionAttributes
    SetSubscriptionAttributes Publish PublishBatch TagResource UntagResource ListTagsForResource AddPermission
    RemovePermission`;
  for (const Action of actions.split(/\s+/)) {
    const { status, code } = xmlError(await sendSigned('sns', key, { Action, ...parameters }));
    expect(`${status} ${code}`, Action).toBe(denied);
  }
});

it("delivers only while the queue's policy admits the topic", async () => {
  const { sns, createTopic, createQueue, subscribe } = await openWith(
    identityPolicy({}, ownAccount),
  );
  const [TopicArn, queue, dead] = await Promise.all([createTopic(), createQueue(), createQueue()]);
  await subscribe(TopicArn, queue.arn, {
    RedrivePolicy: JSON.stringify({ deadLetterTargetArn: dead.arn }),
  });
  await sns.publish({ TopicArn, Message: 'dropped' });
  await Promise.all([queue, dead].map(({ setPolicy }) => setPolicy(admitting(TopicArn))));
  await sns.publish({ TopicArn, Message: 'admitted' });
  await queue.setPolicy(admitting(`${TopicArn}-other`));
  await sns.publish({ TopicArn, Message: 'revoked' });
  expect([await queue.bodies(), await dead.bodies()]).toEqual([['admitted'], ['revoked']]);
});

it('lets another account use a topic while its policy allows it', async () => {
  const root = openClients(server.url, rootKey);
  const other = await openWith(policyOf({ Action: '*' }), otherAccount);
  const [TopicArn, queue] = await Promise.all([root.createTopic(), other.createQueue()]);
  const publish = () => outcomeOf(other.sns.publish({ TopicArn, Message: 'x' }));
  expect(await publish()).toBe(denied);
  const permission = {
    TopicArn,
    Label: 'partner',
    AWSAccountId: [otherAccount],
    ActionName: ['Publish', 'Subscribe'],
  };
  await expect(root.sns.addPermission({ ...permission, ActionName: ['Fly'] })).rejects.toThrow(
    'out of service scope',
  );
  await root.sns.addPermission(permission);
  await expect(root.sns.addPermission(permission)).rejects.toThrow('already exists');

  await queue.setPolicy(admitting(TopicArn));
  const SubscriptionArn = await other.subscribe(TopicArn, queue.arn);
  expect(await publish()).toBe('OK');
  expect(await queue.bodies()).toEqual(['x']);
  expect((await other.sns.listSubscriptions({})).Subscriptions).toMatchObject([
    { SubscriptionArn, Owner: otherAccount },
  ]);
  expect(await outcomeOf(other.subscribe(TopicArn, queueArn))).toBe(denied);

  const foreign = await root.subscribe(TopicArn, queueArn);
  expect(await outcomeOf(other.sns.unsubscribe({ SubscriptionArn: foreign }))).toBe(denied);
  await other.sns.unsubscribe({
    SubscriptionArn: foreign.replace(TopicArn, await other.createTopic()),
  });
  await other.sns.unsubscribe({ SubscriptionArn });
  expect((await root.sns.listSubscriptionsByTopic({ TopicArn })).Subscriptions).toMatchObject([
    { SubscriptionArn: foreign },
  ]);

  await root.sns.removePermission({ TopicArn, Label: 'partner' });
  expect(await publish()).toBe(denied);
});

it("applies a Deny in a topic's policy, whichever region the request names", async () => {
  const { sns, createTopic, subscribe } = await openWith(policyOf({ Action: 'SNS:*' }));
  const TopicArn = await createTopic();
  const Condition = { StringEquals: { 'sns:Protocol': 'sqs', 'sns:Endpoint': queueArn } };
  const AttributeValue = policyOf({
    Effect: 'Deny',
    Principal: '*',
    Action: 'sns:Subscribe',
    Resource: TopicArn,
    Condition,
  });
  await sns.setTopicAttributes({ TopicArn, AttributeName: 'Policy', AttributeValue });
  expect(
    await outcomeOf(subscribe(TopicArn.replace('east', 'west'), queueArn.replace('east', 'west'))),
  ).toBe(denied);
  expect(await outcomeOf(subscribe(TopicArn, `${queueArn}2`))).toBe('OK');
});

it.each([
  ['ListTopics', 'sns', 'sqs'],
  ['ListQueues', 'sqs', 'sns'],
  ['GetCallerIdentity', 'sts', 'sns'],
])('requires a signature for %s that is scoped to %s', async (Action, service, other) => {
  expect((await sendSigned(service, rootKey, { Action })).status).toBe(200);
  expect(xmlError(await sendSigned(other, rootKey, { Action })).code).toBe('SignatureDoesNotMatch');
  expect(xmlError(await sendForm(server.url, { Action })).code).toBe('MissingAuthenticationToken');
});

it('tells any key its identity', async () => {
  const key = await issueKey(policyOf({ Effect: 'Deny', Action: '*' }), otherAccount);
  const { body } = await sendSigned('sts', key, { Action: 'GetCallerIdentity' });
  expect(['Account', 'Arn', 'UserId'].map((name) => element(body, name))).toEqual([
    otherAccount,
    `arn:aws:iam::${otherAccount}:user/ann`,
    'ann',
  ]);
});
