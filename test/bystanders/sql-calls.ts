import { type Call, type Input, naming } from './effects.ts';
import { account, queueType, rareCron, role, type Target, topicType } from './fixture.ts';

const queue = naming((target) => ({ queue_name: target.queue }));
const held = naming((target) => ({ queue_name: target.queue, receipt_handle: target.handles[0] }));
const twoHeld = naming((target) => ({ queue_name: target.queue, receipt_handles: target.handles }));
const topic = naming((target) => ({ topic_name: target.queue }));
const subscription = naming((target) => ({ topic_name: target.queue, queue_name: target.queue }));
const schedule = naming((target) => ({ schedule_name: target.queue }));

const selected =
  (body: keyof Target['ids'], queueName: 'queue' | 'dead' = 'queue'): Input =>
  (target) => ({ queue_name: target[queueName], message_ids: `{${target.ids[body]}}` });

const message = { message_body: 'new/1', message_group_id: 'new' };
const keyed = (key: string): Input =>
  queue({
    message_key: key,
    message_body: `new/${key}`,
    message_group_id: 'keyed',
    on_conflict: 'replace',
  });
const newSchedule =
  (name: 'queue' | 'unused'): Input =>
  (target) => ({
    schedule_name: target[name],
    queue_name: target.queue,
    ...message,
    cron: rareCron,
    time_zone: 'Asia/Tokyo',
  });
const withKeys = ['standard', 'limited'] as const;
const twoGroups = { message_group_ids: ['new', 'new'] };

export const sqlCalls: Call[] = [
  [
    'create_queue',
    'createQueue',
    (target) => ({ queue_name: target.unused, attributes: queueType(target) }),
  ],
  ['set_queue_attributes', 'changeQueue', queue({ attributes: { KmsMasterKeyId: 'new' } })],
  ['set_queue_limits', 'changeQueue', queue({ max_in_flight: 200, max_per_second: 200 })],
  ['set_archive_retention', 'changeQueue', queue({ retention_seconds: 0 })],
  ['tag_queue', 'changeQueue', queue({ tags: { new: 'tag' } })],
  ['untag_queue', 'changeQueue', queue({ tag_keys: ['old'] })],
  [
    'add_permission',
    'changeQueue',
    queue({ label: 'new', aws_account_ids: [account], actions: ['*'] }),
  ],
  ['remove_permission', 'changeQueue', queue({ label: 'old' })],
  ['pause_queue', 'changeQueue', queue()],
  ['resume_queue', 'resumeQueue', ({ paused }) => ({ queue_name: paused })],
  ['pause_group', 'pauseGroup', queue({ message_group_id: 'visible' })],
  ['resume_group', 'resumeGroup', queue({ message_group_id: 'paused' })],
  ['purge_queue', 'emptyQueue', queue()],
  ['delete_queue', 'emptyQueue', queue()],

  ['send', 'send', queue(message)],
  ['send_at_commit', 'send', queue(message)],
  ['send_message', 'send', queue(message)],
  [
    'send_message_batch',
    'sendTwo',
    (target) => ({ queue_name: target.queue, message_bodies: ['new/1', 'new/2'], ...twoGroups }),
  ],
  // A duplicate makes the batch look up each of its deduplication IDs.
  [
    'send_message_batch',
    'send',
    queue({ message_bodies: ['visible/1', 'new/1'], ...twoGroups }),
    ['FIFO'],
  ],
  [
    'sqs_request',
    'send',
    (target) => ({
      action: 'SendMessage',
      request: {
        QueueUrl: `http://localhost/${account}/${target.queue}`,
        MessageBody: 'new/1',
        MessageGroupId: 'new',
      },
    }),
  ],
  ['send_keyed_message', 'sendKeyed', keyed('3'), withKeys],
  ['send_keyed_message', 'replaceKeyed', keyed('1'), withKeys],
  ['send_keyed_job', 'sendKeyed', keyed('3'), withKeys],
  ['send_keyed_job', 'replaceKeyed', keyed('1'), withKeys],
  ['cancel_keyed_message', 'cancelKeyed', queue({ message_key: '1' }), withKeys],
  ['receive_message', 'receive', queue()],
  [
    'receive_message',
    'receive',
    queue({ max_number_of_messages: 10, receive_request_attempt_id: 'attempt' }),
  ],
  [
    'receive_message',
    'repeatReceive',
    queue({ max_number_of_messages: 10, receive_request_attempt_id: 'held/1' }),
    ['FIFO'],
  ],
  ['change_message_visibility', 'changeHeld', held({ visibility_timeout: 0 })],
  ['change_message_visibility_batch', 'changeTwoHeld', twoHeld({ visibility_timeouts: [0, 60] })],
  ['record_message_error', 'changeHeld', held({ error: 'new' })],
  ['fail_message', 'changeHeld', held({ error: 'new', retry_in_seconds: 60 })],
  ['release_message', 'changeHeld', held()],
  ['release_message_batch', 'changeTwoHeld', twoHeld()],
  ['delete_message', 'deleteHeld', held()],
  ['delete_message_or_ignore', 'deleteHeld', held()],
  ['delete_message_batch', 'deleteTwoHeld', twoHeld()],
  ['delete_message_batch_or_ignore', 'deleteTwoHeld', twoHeld()],
  ['dead_letter_message', 'deadLetterHeld', held({ reason: 'new' })],

  ['cancel_messages', 'deleteHeld', selected('held/1')],
  ['discard_messages', 'discard', selected('retrying/1')],
  ['erase_messages', 'erase', selected('retrying/1')],
  [
    'erase_matching',
    'erase',
    (target) => ({ filter: { text: 'retrying/1' }, queue_pattern: target.queue }),
  ],
  ['expedite_messages', 'expedite', selected('retrying/1')],
  ['redrive_messages', 'redrive', selected('dead/1', 'dead')],
  ['replay_messages', 'replay', selected('archived/1')],
  [
    'start_message_move_task',
    'startTask',
    ({ dead, queue }) => ({ source_queue_name: dead, destination_queue_name: queue }),
  ],
  ['cancel_message_move_task', 'cancelTask', ({ taskHandle }) => ({ task_handle: taskHandle })],

  [
    'create_topic',
    'createTopic',
    (target) => ({ topic_name: target.unused, attributes: topicType(target) }),
  ],
  ['set_topic_attributes', 'changeTopic', topic({ attributes: { DisplayName: 'new' } })],
  ['tag_topic', 'changeTopic', topic({ tags: { new: 'tag' } })],
  ['untag_topic', 'changeTopic', topic({ tag_keys: ['old'] })],
  ['delete_topic', 'deleteTopic', topic()],
  ['subscribe', 'subscribe', (target) => ({ topic_name: target.queue, queue_name: target.paused })],
  [
    'set_subscription_attributes',
    'changeSubscription',
    subscription({ attributes: { RawMessageDelivery: false } }),
  ],
  ['unsubscribe', 'changeSubscription', subscription()],
  ['publish', 'send', topic({ message: 'new/1', message_group_id: 'new' })],
  ['publish_at_commit', 'send', topic({ message: 'new/1', message_group_id: 'new' })],
  ['publish_batch', 'sendTwo', topic({ messages: ['new/1', 'new/2'], ...twoGroups })],

  ['create_schedule', 'createSchedule', newSchedule('unused')],
  ['create_schedule', 'changeSchedule', newSchedule('queue')],
  ['update_schedule', 'changeSchedule', schedule({ time_zone: 'Asia/Tokyo' })],
  ['pause_schedule', 'changeSchedule', schedule()],
  ['resume_schedule', 'resumeSchedule', ({ paused }) => ({ schedule_name: paused })],
  ['send_schedule_now', 'sendSchedule', schedule()],
  ['delete_schedule', 'changeSchedule', schedule()],

  [
    'grant_queues',
    'changeQueueGrant',
    (target) => ({ role_name: role, queue_name_pattern: target.queue, privileges: ['peek'] }),
  ],
  [
    'revoke_queues',
    'changeQueueGrant',
    (target) => ({ role_name: role, queue_name_pattern: target.queue }),
  ],
  [
    'grant_topics',
    'changeTopicGrant',
    (target) => ({ role_name: role, topic_name_pattern: target.queue, privileges: ['manage'] }),
  ],
  [
    'revoke_topics',
    'changeTopicGrant',
    (target) => ({ role_name: role, topic_name_pattern: target.queue }),
  ],

  ['run_maintenance', 'maintain', () => ({})],
  ['run_maintenance_step', 'maintain', () => ({})],
];
