import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { sendForm, xmlError } from '../../support/protocol-requests.ts';
import { useServer } from '../../support/server.ts';
import { openClients } from './clients.ts';

const server = useServer(useDatabase());
const Version = '2010-03-31';

const badValues = [
  undefined,
  '',
  '\0',
  '__proto__',
  '1e999999',
  '{"default":"\\ud800\\u0000"}',
  '{"Statement":[null],"deadLetterTargetArn":[{}]}',
  '['.repeat(20_000),
];

it('never responds with a server error, whichever parameter is malformed', async () => {
  const { createTopic, createQueue, subscribe } = openClients(server.url);
  const [TopicArn, queue] = await Promise.all([createTopic(), createQueue()]);
  const SubscriptionArn = await subscribe(TopicArn, queue.arn, { FilterPolicy: '{"a":[1]}' });
  const attribute = (type: string, field: string, value: string) => ({
    'MessageAttributes.entry.1.Name': 'a',
    'MessageAttributes.entry.1.Value.DataType': type,
    [`MessageAttributes.entry.1.Value.${field}`]: value,
  });
  // Each request is valid as it stands. The parameters in the last column are replaced one at a time.
  const requests: [string, object, Record<string, string>][] = [
    [
      'CreateTopic',
      {},
      {
        Name: 'a',
        'Attributes.entry.1.key': 'MaximumMessageSize',
        'Attributes.entry.1.value': '2048',
      },
    ],
    ['SetTopicAttributes', { TopicArn }, { AttributeName: 'Policy', AttributeValue: '' }],
    [
      'AddPermission',
      { TopicArn },
      { 'AWSAccountId.member.1': '111111111111', 'ActionName.member.1': 'Publish', Label: 'a' },
    ],
    ['RemovePermission', { TopicArn }, { Label: 'a' }],
    [
      'TagResource',
      { ResourceArn: TopicArn },
      { 'Tags.member.1.Key': 'a', 'Tags.member.1.Value': 'b' },
    ],
    ['UntagResource', { ResourceArn: TopicArn }, { 'TagKeys.member.1': 'a' }],
    ['ListTopics', {}, { NextToken: '' }],
    ['ListSubscriptions', {}, { NextToken: '' }],
    ['Subscribe', {}, { TopicArn, Protocol: 'sqs', Endpoint: queue.arn }],
    [
      'Publish',
      { TopicArn },
      { Message: '{"default":"x"}', MessageStructure: 'json', Subject: 'a', MessageGroupId: 'a' },
    ],
    ['Publish', { TopicArn, Message: 'x' }, attribute('Number', 'StringValue', '1')],
    ['Publish', { TopicArn, Message: 'x' }, attribute('String.Array', 'StringValue', '[1]')],
    ['Publish', { TopicArn, Message: 'x' }, attribute('Binary', 'BinaryValue', 'AA==')],
    [
      'PublishBatch',
      { TopicArn },
      {
        'PublishBatchRequestEntries.member.1.Id': 'a',
        'PublishBatchRequestEntries.member.1.Message': 'x',
      },
    ],
    [
      'SetSubscriptionAttributes',
      {},
      { SubscriptionArn, AttributeName: 'FilterPolicy', AttributeValue: '{}' },
    ],
    [
      'SetSubscriptionAttributes',
      { SubscriptionArn, AttributeName: 'RedrivePolicy' },
      { AttributeValue: '' },
    ],
  ];
  for (const [Action, fixed, varied] of requests) {
    const request = (changes: object) =>
      sendForm(
        server.url,
        JSON.parse(JSON.stringify({ Action, Version, ...fixed, ...varied, ...changes })),
      );
    for (const name of Object.keys(varied)) {
      for (const value of badValues) {
        const { status } = await request({ [name]: value });
        expect.soft(status, `${Action} ${name}=${value?.slice(0, 50)}`).toBeLessThan(500);
      }
    }
    expect.soft(await request({ Name: 'unused' }), Action).toMatchObject({ status: 200 });
  }
});

it.each([
  [{ Action: 'AddPermission' }, 'queue.amazonaws.com', 'AWS.SimpleQueueService.NonExistentQueue'],
  [{ Action: 'AddPermission', Version }, 'sns.amazonaws.com', 'InvalidParameter'],
  [{ Action: 'Unknown', Version }, 'sns.amazonaws.com', 'InvalidAction'],
  [{ Action: 'AssumeRole', Version: '2011-06-15' }, 'sts.amazonaws.com', 'InvalidAction'],
])('responds to %j as %s', async (parameters, namespace, code) => {
  const response = await sendForm(server.url, parameters);
  expect(response.body).toContain(namespace);
  expect(xmlError(response)).toMatchObject({ status: 400, code });
});
