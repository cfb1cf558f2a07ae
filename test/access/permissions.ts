/**
 * The permissions that each SQS action, SNS action and console route needs, and on which resource.
 *
 * A name may end with a comma and a variant. In a request, `<queue>` stands for that part of the test's scene.
 */

export type Resource =
  /** A dead-letter queue with one message, whose body is `secret`. */
  | 'queue'
  /** Where that message came from. */
  | 'source'
  | 'otherQueue'
  | 'topic'
  /** Policies name it by its topic, but the topic's own policy does not apply. */
  | 'subscription'
  | 'newQueue'
  | 'newTopic'
  | 'account';

export interface Row {
  needs: Partial<Record<Resource, string>>;
  /** The input of an action, or the body of a route. */
  input?: object;
  query?: string;
  /** Condition keys that the input sets, for each of the permissions. */
  sets?: string[];
  /** Policies can open it to other accounts and, in SQS, to unsigned requests. */
  isShared?: true;
  /** A read-only console allows it, although it is a POST. */
  changesNothing?: true;
  /** For a route that leaves out what is forbidden instead of refusing: a part of its full answer. */
  shows?: string;
  /** The status of an authorized request, if not 200. */
  status?: number;
}

const [isShared, changesNothing] = [true, true] as const;
const QueueUrl = '<queueUrl>';
const SourceArn = '<queueArn>';
const TopicArn = '<topicArn>';
const SubscriptionArn = '<subscriptionArn>';
const ReceiptHandle = '<receiptHandle>';
const tags = { stage: 'live' };
const Tags = [{ Key: 'stage', Value: 'live' }];
const tagging = (key: string) => ['aws:TagKeys', `aws:RequestTag/${key}`];
const moving = 'StartMessageMoveTask ReceiveMessage DeleteMessage GetQueueAttributes';

const onQueue = (queue: string, input = {}) => ({
  needs: { queue },
  input: { QueueUrl, ...input },
});
const onTopic = (topic: string, input = {}) => ({
  needs: { topic },
  input: { TopicArn, ...input },
});
const entry = (members: object) => ({ Entries: [{ Id: '1', ...members }] });

export const sqsActions: Record<string, Row> = {
  SendMessage: { ...onQueue('SendMessage', { MessageBody: 'x' }), isShared },
  SendMessageBatch: { ...onQueue('SendMessage', entry({ MessageBody: 'x' })), isShared },
  ReceiveMessage: { ...onQueue('ReceiveMessage'), isShared },
  'ReceiveMessage, as a long poll': {
    ...onQueue('ReceiveMessage', { WaitTimeSeconds: 20 }),
    isShared,
  },
  DeleteMessage: { ...onQueue('DeleteMessage', { ReceiptHandle }), isShared },
  DeleteMessageBatch: { ...onQueue('DeleteMessage', entry({ ReceiptHandle })), isShared },
  ChangeMessageVisibility: {
    ...onQueue('ChangeMessageVisibility', { ReceiptHandle, VisibilityTimeout: 9 }),
    isShared,
  },
  ChangeMessageVisibilityBatch: {
    ...onQueue('ChangeMessageVisibility', entry({ ReceiptHandle, VisibilityTimeout: 9 })),
    isShared,
  },
  PurgeQueue: { ...onQueue('PurgeQueue'), isShared },
  GetQueueAttributes: { ...onQueue('GetQueueAttributes'), isShared, changesNothing },
  ListDeadLetterSourceQueues: {
    ...onQueue('ListDeadLetterSourceQueues'),
    isShared,
    changesNothing,
  },
  GetQueueUrl: {
    needs: { queue: 'GetQueueUrl' },
    input: { QueueName: '<queue>', QueueOwnerAWSAccountId: '000000000000' },
    isShared,
    changesNothing,
  },

  CreateQueue: { needs: { newQueue: 'CreateQueue' }, input: { QueueName: '<newQueue>' } },
  'CreateQueue, with tags': {
    needs: { newQueue: 'CreateQueue TagQueue' },
    input: { QueueName: '<newQueue>', tags },
    sets: tagging('stage'),
  },
  ListQueues: { needs: { account: 'ListQueues' }, changesNothing },
  DeleteQueue: onQueue('DeleteQueue'),
  SetQueueAttributes: onQueue('SetQueueAttributes', { Attributes: { DelaySeconds: '1' } }),
  AddPermission: onQueue('AddPermission', {
    Label: 'new',
    AWSAccountIds: ['222222222222'],
    Actions: ['SendMessage'],
  }),
  RemovePermission: onQueue('RemovePermission', { Label: 'partner' }),
  TagQueue: { ...onQueue('TagQueue', { Tags: { team: 'shop' } }), sets: tagging('team') },
  UntagQueue: { ...onQueue('UntagQueue', { TagKeys: ['stage'] }), sets: ['aws:TagKeys'] },
  ListQueueTags: { ...onQueue('ListQueueTags'), changesNothing },

  StartMessageMoveTask: { needs: { queue: moving, source: 'SendMessage' }, input: { SourceArn } },
  'StartMessageMoveTask, to a destination': {
    needs: { queue: moving, otherQueue: 'SendMessage' },
    input: { SourceArn, DestinationArn: '<otherQueueArn>' },
  },
  CancelMessageMoveTask: {
    needs: { queue: 'CancelMessageMoveTask ReceiveMessage DeleteMessage GetQueueAttributes' },
    input: { TaskHandle: '<taskHandle>' },
  },
  ListMessageMoveTasks: {
    needs: { queue: 'ListMessageMoveTasks GetQueueAttributes' },
    input: { SourceArn },
    changesNothing,
  },
};

export const snsActions: Record<string, Row> = {
  Publish: { ...onTopic('sns:Publish', { Message: 'x' }), isShared },
  'Publish, to a TargetArn': {
    needs: { topic: 'sns:Publish' },
    input: { TargetArn: TopicArn, Message: 'x' },
    isShared,
  },
  PublishBatch: {
    ...onTopic('sns:Publish', { PublishBatchRequestEntries: [{ Id: '1', Message: 'x' }] }),
    isShared,
  },
  Subscribe: {
    ...onTopic('sns:Subscribe', { Protocol: 'sqs', Endpoint: '<callersQueueArn>' }),
    sets: ['sns:Protocol', 'sns:Endpoint'],
    isShared,
  },
  ConfirmSubscription: { ...onTopic('sns:ConfirmSubscription'), isShared, status: 400 },
  ListSubscriptionsByTopic: { ...onTopic('sns:ListSubscriptionsByTopic'), isShared },
  GetTopicAttributes: { ...onTopic('sns:GetTopicAttributes'), isShared },
  SetTopicAttributes: {
    ...onTopic('sns:SetTopicAttributes', { AttributeName: 'DisplayName', AttributeValue: 'x' }),
    isShared,
  },
  DeleteTopic: { ...onTopic('sns:DeleteTopic'), isShared },
  AddPermission: {
    ...onTopic('sns:AddPermission', {
      Label: 'new',
      AWSAccountId: ['222222222222'],
      ActionName: ['Publish'],
    }),
    isShared,
  },
  RemovePermission: { ...onTopic('sns:RemovePermission', { Label: 'partner' }), isShared },
  ListTagsForResource: {
    needs: { topic: 'sns:ListTagsForResource' },
    input: { ResourceArn: TopicArn },
    isShared,
  },

  CreateTopic: { needs: { newTopic: 'sns:CreateTopic' }, input: { Name: '<newTopic>' } },
  'CreateTopic, with tags': {
    needs: { newTopic: 'sns:CreateTopic sns:TagResource' },
    input: { Name: '<newTopic>', Tags },
    sets: tagging('stage'),
  },
  ListTopics: { needs: { account: 'sns:ListTopics' } },
  ListSubscriptions: { needs: { account: 'sns:ListSubscriptions' } },
  TagResource: {
    needs: { topic: 'sns:TagResource' },
    input: { ResourceArn: TopicArn, Tags: [{ Key: 'team', Value: 'shop' }] },
    sets: tagging('team'),
  },
  UntagResource: {
    needs: { topic: 'sns:UntagResource' },
    input: { ResourceArn: TopicArn, TagKeys: ['stage'] },
    sets: ['aws:TagKeys'],
  },
  Unsubscribe: { needs: { subscription: 'sns:Unsubscribe' }, input: { SubscriptionArn } },
  GetSubscriptionAttributes: {
    needs: { subscription: 'sns:GetSubscriptionAttributes' },
    input: { SubscriptionArn },
  },
  SetSubscriptionAttributes: {
    needs: { subscription: 'sns:SetSubscriptionAttributes' },
    input: { SubscriptionArn, AttributeName: 'RawMessageDelivery', AttributeValue: 'true' },
  },
};

/** The console also has `POST /actions/…` for every SQS action and for these, with the same permissions. */
export const snsActionsOfConsole = ['CreateTopic', 'Publish', 'Subscribe', 'Unsubscribe'];

/** These need no sign-in. */
export const publicRoutes = [
  'GET /session',
  'POST /session',
  'DELETE /session',
  'GET /openapi.json',
];

const view = { queue: 'GetQueueAttributes' };
const peek = { queue: 'ReceiveMessage' };
const configure = { queue: 'SetQueueAttributes' };
const remove = { queue: 'ReceiveMessage DeleteMessage' };
const postpone = { queue: 'ReceiveMessage ChangeMessageVisibility' };
const matches = { filter: {}, isDryRun: false };
const tenant = { name: 'acme', queueNames: ['<queue>'] };
const schedule = { cron: '@yearly', messageBody: 'x' };

/** A schedule has the permissions of its target. */
function scheduleRoutes(target: 'queue' | 'topic', names: string): Record<string, Row> {
  const [see = '', change = '', send, read] = names.split(' ');
  const name = `<${target}Schedule>`;
  const input = { name };
  const editing = { [target]: `${change} ${send} ${read}` };
  const sending = { [target]: `${change} ${send}` };
  return {
    [`GET /schedules, of a ${target}`]: { needs: { [target]: see }, shows: name },
    [`POST /schedules/pause, of a ${target}`]: { needs: { [target]: change }, input },
    [`POST /schedules/delete, of a ${target}`]: { needs: { [target]: change }, input },
    [`POST /schedules/resume, of a ${target}`]: { needs: sending, input },
    [`POST /schedules/send, of a ${target}`]: { needs: sending, input },
    [`POST /schedules/create, of a ${target}`]: {
      needs: sending,
      input: { name: '<newSchedule>', [`${target}Name`]: `<${target}>`, ...schedule },
    },
    [`GET /schedules/fields, of a ${target}`]: { needs: editing, query: `name=${name}` },
    [`POST /schedules/update, of a ${target}`]: { needs: editing, input: { name, ...schedule } },
    [`POST /schedules/update, from a ${target} to another queue`]: {
      needs: { ...editing, otherQueue: 'SetQueueAttributes SendMessage' },
      input: { name, queueName: '<otherQueue>' },
    },
  };
}

export const consoleRoutes: Record<string, Row> = {
  'GET /queues': { needs: view, shows: '"name":"<queue>"' },
  'GET /queues/:name': { needs: view },
  'GET /queues/:name, with its tags': {
    needs: { queue: 'GetQueueAttributes ListQueueTags' },
    shows: '"stage":"live"',
  },
  'GET /queues/:name, with its sources': {
    needs: { queue: 'GetQueueAttributes ListDeadLetterSourceQueues' },
    shows: '"sourceQueues":["<source>"]',
  },
  'GET /queues/:name/history': { needs: view },
  'GET /queues/:name/events': { needs: view, shows: 'create_queue' },
  'GET /queues/:name/events, with groups': {
    needs: { queue: 'GetQueueAttributes ReceiveMessage' },
    shows: '<pausedGroup>',
  },
  'GET /queues/:name/archive': { needs: view },
  'GET /queues/:name/losses': { needs: view, query: 'change=delete' },
  'GET /workers': { needs: view, shows: '<worker>' },
  'GET /workers, with message IDs': {
    needs: { queue: 'GetQueueAttributes ReceiveMessage' },
    shows: '<messageId>',
  },

  'GET /queues/:name/messages': { needs: peek },
  'GET /queues/:name/messages, as a search': { needs: peek, query: 'text=secret' },
  'GET /queues/:name/messages.ndjson': { needs: peek },
  'GET /queues/:name/messages.ndjson, as a search': { needs: peek, query: 'text=secret' },
  'GET /queues/:name/messages/:id/stack-trace': { needs: peek },
  'GET /queues/:name/messages/:id/report': { needs: peek },
  'GET /queues/:name/oldest-message': { needs: peek },
  'GET /queues/:name/dead-letter-reasons': { needs: peek },
  'GET /queues/:name/retry-reasons': { needs: peek },
  'GET /queues/:name/groups': { needs: peek },
  'GET /queues/:name/group-backlog': { needs: peek },
  'GET /queues/:name/paused-groups': { needs: peek },
  'GET /messages/:messageId': { needs: peek, shows: '<queue>' },
  'GET /messages/:messageId/details': { needs: peek, shows: 'secret' },
  'GET /messages/:messageId/details, in a named queue': {
    needs: peek,
    query: 'queue=<queue>',
    shows: 'secret',
  },
  'GET /keys': { needs: peek, query: 'key=<messageKey>', shows: '<queue>' },
  'GET /tenants/paused': { needs: peek, shows: '<pausedGroup>' },
  'GET /tenants/backlogs': { needs: { otherQueue: 'ReceiveMessage' }, shows: '<otherQueue>' },
  'GET /tenants/queues': { needs: postpone, query: 'paused=<pausedGroup>', shows: '<queue>' },

  'POST /queues/:name/messages/delete': { needs: remove, input: { ids: ['<id>'] } },
  'POST /queues/:name/messages/discard': { needs: remove, input: matches },
  'POST /queues/:name/messages/move': {
    needs: { ...remove, otherQueue: 'SendMessage' },
    input: { ids: ['<id>'], to: '<otherQueue>' },
  },
  'POST /queues/:name/messages/redrive': {
    needs: { ...remove, source: 'SendMessage' },
    input: matches,
  },
  'POST /queues/:name/messages/redrive, to a destination': {
    needs: { ...remove, otherQueue: 'SendMessage' },
    input: { ...matches, to: '<otherQueue>' },
  },
  'POST /queues/:name/messages/replay': {
    needs: { queue: 'ReceiveMessage SendMessage' },
    input: matches,
  },
  'POST /queues/:name/messages/expedite': { needs: postpone, input: matches },
  'POST /queues/:name/pause-group': { needs: postpone, input: { messageGroupId: 'acme' } },
  'POST /queues/:name/resume-group': {
    needs: postpone,
    input: { messageGroupId: '<pausedGroup>' },
  },
  'POST /tenants/pause': { needs: postpone, input: tenant, shows: '"done":["<queue>"]' },
  'POST /tenants/resume': {
    needs: postpone,
    input: { ...tenant, name: '<pausedGroup>' },
    shows: '"done":["<queue>"]',
  },

  'POST /queues/:name/pause': { needs: configure },
  'POST /queues/:name/resume': { needs: configure },
  'POST /queues/:name/limits': { needs: configure, input: { maxInFlight: 5 } },
  'POST /queues/:name/archive': { needs: configure, input: { retentionSeconds: 60 } },
  'POST /policy/explain': {
    needs: configure,
    input: { accessKeyId: null, action: 'SendMessage', queue: '<queue>' },
    changesNothing,
  },
  'GET /health': { needs: { account: 'ListQueues' } },

  'GET /topics': { needs: { topic: 'sns:GetTopicAttributes' }, shows: '<topic>' },
  'GET /topics/details': {
    needs: { topic: 'sns:ListSubscriptionsByTopic', subscription: 'sns:GetSubscriptionAttributes' },
    query: 'name=<topic>',
  },
  'POST /topics/test-filter': {
    needs: {},
    input: { filterPolicy: '{"a":["b"]}', message: 'x' },
    changesNothing,
  },

  'GET /schedules/cron-times': { needs: {}, query: 'cron=@daily' },
  ...scheduleRoutes('queue', 'GetQueueAttributes SetQueueAttributes SendMessage ReceiveMessage'),
  ...scheduleRoutes(
    'topic',
    'sns:GetTopicAttributes sns:SetTopicAttributes sns:Publish sns:Subscribe',
  ),
};
