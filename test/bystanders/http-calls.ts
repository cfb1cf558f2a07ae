import { type Call, type Input, naming } from './effects.ts';
import { account, queueArn, queueType, rareCron, type Target, topicType } from './fixture.ts';

const topicArn = (target: Target): string => `arn:aws:sns:us-east-1:${account}:${target.queue}`;
const queueUrl = (target: Target): string => `http://localhost/${account}/${target.queue}`;

const queue = naming((target) => ({ QueueUrl: queueUrl(target) }));
const held = naming((target) => ({ QueueUrl: queueUrl(target), ReceiptHandle: target.handles[0] }));
const twoHeld =
  (more: object = {}): Input =>
  (target) => ({
    QueueUrl: queueUrl(target),
    Entries: target.handles.map((ReceiptHandle, index) => ({
      Id: `${index}`,
      ReceiptHandle,
      ...more,
    })),
  });
const twoMessages = (bodyName: string): object[] =>
  ['1', '2'].map((Id) => ({ Id, [bodyName]: `new/${Id}`, MessageGroupId: 'new' }));

export const sqsCalls: Call[] = [
  [
    'CreateQueue',
    'createQueue',
    (target) => ({ QueueName: target.unused, Attributes: queueType(target) }),
  ],
  ['SetQueueAttributes', 'changeQueue', queue({ Attributes: { KmsMasterKeyId: 'new' } })],
  ['TagQueue', 'changeQueue', queue({ Tags: { new: 'tag' } })],
  ['UntagQueue', 'changeQueue', queue({ TagKeys: ['old'] })],
  [
    'AddPermission',
    'changeQueue',
    queue({ Label: 'new', AWSAccountIds: [account], Actions: ['*'] }),
  ],
  ['RemovePermission', 'changeQueue', queue({ Label: 'old' })],
  ['PurgeQueue', 'emptyQueue', queue()],
  ['DeleteQueue', 'emptyQueue', queue()],
  ['SendMessage', 'send', queue({ MessageBody: 'new/1', MessageGroupId: 'new' })],
  ['SendMessageBatch', 'sendTwo', queue({ Entries: twoMessages('MessageBody') })],
  ['ReceiveMessage', 'receive', queue()],
  [
    'ReceiveMessage',
    'receive',
    queue({ MaxNumberOfMessages: 10, ReceiveRequestAttemptId: 'attempt' }),
  ],
  [
    'ReceiveMessage',
    'repeatReceive',
    queue({ MaxNumberOfMessages: 10, ReceiveRequestAttemptId: 'held/1' }),
    ['FIFO'],
  ],
  ['ChangeMessageVisibility', 'changeHeld', held({ VisibilityTimeout: 0 })],
  ['ChangeMessageVisibilityBatch', 'changeTwoHeld', twoHeld({ VisibilityTimeout: 60 })],
  ['DeleteMessage', 'deleteHeld', held()],
  ['DeleteMessageBatch', 'deleteTwoHeld', twoHeld()],
  ['StartMessageMoveTask', 'startTask', ({ dead }) => ({ SourceArn: queueArn(dead) })],
  ['CancelMessageMoveTask', 'cancelTask', ({ taskHandle }) => ({ TaskHandle: taskHandle })],
];

const topic = naming((target) => ({ TopicArn: topicArn(target) }));
const resource = naming((target) => ({ ResourceArn: topicArn(target) }));
const subscription = naming((target) => ({ SubscriptionArn: target.subscriptionArn }));

export const snsCalls: Call[] = [
  [
    'CreateTopic',
    'createTopic',
    (target) => ({ Name: target.unused, Attributes: topicType(target) }),
  ],
  [
    'SetTopicAttributes',
    'changeTopic',
    topic({ AttributeName: 'DisplayName', AttributeValue: 'new' }),
  ],
  ['TagResource', 'changeTopic', resource({ Tags: [{ Key: 'new', Value: 'tag' }] })],
  ['UntagResource', 'changeTopic', resource({ TagKeys: ['old'] })],
  [
    'AddPermission',
    'changeTopic',
    topic({ Label: 'new', AWSAccountId: [account], ActionName: ['Publish'] }),
  ],
  ['RemovePermission', 'changeTopic', topic({ Label: 'old' })],
  ['DeleteTopic', 'deleteTopic', topic()],
  [
    'Subscribe',
    'subscribe',
    (target) => ({
      TopicArn: topicArn(target),
      Protocol: 'sqs',
      Endpoint: queueArn(target.paused),
    }),
  ],
  [
    'SetSubscriptionAttributes',
    'changeSubscription',
    subscription({ AttributeName: 'RawMessageDelivery', AttributeValue: 'false' }),
  ],
  ['Unsubscribe', 'changeSubscription', subscription()],
  ['Publish', 'send', topic({ Message: 'new/1', MessageGroupId: 'new' })],
  ['PublishBatch', 'sendTwo', topic({ PublishBatchRequestEntries: twoMessages('Message') })],
];

/** `name` also fills in the path of a route. */
const named = naming((target) => ({ name: target.queue }));
const tenant =
  (name: string): Input =>
  (target) => ({ name, queueNames: [target.queue] });
const selected = naming((target) => ({ name: target.queue, ids: [target.retryingRowId] }));
const matching =
  (text: string, queueName: 'queue' | 'dead' = 'queue'): Input =>
  (target) => ({ name: target[queueName], filter: { text }, isDryRun: false });

const snsActionsOfConsole = ['CreateTopic', 'Subscribe', 'Unsubscribe', 'Publish'];

export const consoleCalls: Call[] = [
  ['queues/:name/limits', 'changeQueue', named({ maxInFlight: 200 })],
  ['queues/:name/archive', 'changeQueue', named({ retentionSeconds: 0 })],
  ['queues/:name/pause', 'changeQueue', named()],
  ['queues/:name/resume', 'resumeQueue', ({ paused }) => ({ name: paused })],
  ['queues/:name/pause-group', 'pauseGroup', named({ messageGroupId: 'visible' })],
  ['queues/:name/resume-group', 'resumeGroup', named({ messageGroupId: 'paused' })],
  ['tenants/pause', 'pauseGroup', tenant('visible')],
  ['tenants/resume', 'resumeGroup', tenant('paused')],
  ['queues/:name/messages/delete', 'discard', selected()],
  [
    'queues/:name/messages/move',
    'deadLetterRetrying',
    (target) => selected({ to: target.dead })(target),
  ],
  ['queues/:name/messages/discard', 'discard', matching('retrying/1')],
  ['queues/:name/messages/expedite', 'expedite', matching('retrying/1')],
  ['queues/:name/messages/redrive', 'redrive', matching('dead/1', 'dead')],
  ['queues/:name/messages/replay', 'replay', matching('archived/1')],
  [
    'schedules/create',
    'createSchedule',
    (target) => ({
      name: target.unused,
      queueName: target.queue,
      cron: rareCron,
      messageBody: 'new/1',
      messageGroupId: 'new',
    }),
  ],
  ['schedules/update', 'changeSchedule', named({ timeZone: 'Asia/Tokyo' })],
  ['schedules/pause', 'changeSchedule', named()],
  ['schedules/resume', 'resumeSchedule', ({ paused }) => ({ name: paused })],
  ['schedules/send', 'sendSchedule', named()],
  ['schedules/delete', 'changeSchedule', named()],
  ...[...sqsCalls, ...snsCalls.filter(([name]) => snsActionsOfConsole.includes(name))].map(
    ([name, ...rest]): Call => [`actions/${name}`, ...rest],
  ),
];
