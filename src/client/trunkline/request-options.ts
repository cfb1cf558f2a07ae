import { mapFilter } from '../../core/messages/filter-names.ts';
import type { EraseMatchingRequest, MessageFilter } from '../../core/messages/message-search.ts';
import {
  anything,
  arrayOf,
  callback,
  either,
  flag,
  milliseconds,
  number,
  type OptionType,
  object,
  orNull,
  record,
  recordOf,
  required,
  seconds,
  signal,
  text,
  time,
  withMethod,
} from '../../core/options/option-types.ts';
import {
  contentOptions,
  limitOptions,
  messageAttributes,
  sendOptions,
  textOrNull,
} from '../option-checks/shared-options.ts';
import type { MessageToSend, VisibilityChange } from '../requests/requests.ts';
import type { MessageToPublish } from '../requests/topics/requests.ts';
import type { Outgoing } from '../typed/outgoing.ts';

const target = either(text, withMethod('a definition', 'serialize'));
const texts = required(arrayOf(text));
/** A definition decides what a body may be, and an untyped object is sent as JSON. */
const body = required(anything);
const tags = recordOf(text);
const secondsOrText = either(seconds, text);
/** The database checks the attributes, and also takes the strings that it returns for them. */
const attributes: OptionType<object> = {
  ...record,
  isOpen: true,
  members: {
    VisibilityTimeout: secondsOrText,
    DelaySeconds: secondsOrText,
    MessageRetentionPeriod: secondsOrText,
    ReceiveMessageWaitTimeSeconds: secondsOrText,
    KmsDataKeyReusePeriodSeconds: secondsOrText,
  },
};

const queue = { queueName: required(target) };
const group = { ...queue, messageGroupId: required(text) };
const receipt = { ...queue, receiptHandle: required(text) };
const receipts = { ...queue, receiptHandles: texts };
const messages = { ...queue, messageIds: texts };
const message = { messageBody: body, ...sendOptions };
const visibility = { receiptHandle: required(text), visibilityTimeout: required(seconds) };
const { messageDeduplicationId, ...keyedMessage } = message;

const topic = { topicName: required(target) };
const publication = {
  message: body,
  subject: textOrNull,
  ...contentOptions,
  messageDeduplicationId,
  traceHeader: textOrNull,
  messageStructure: textOrNull,
};

const schedule = { scheduleName: required(text) };
const scheduleFields = {
  queueName: orNull(target),
  topicName: orNull(target),
  cron: textOrNull,
  timeZone: textOrNull,
  missedRuns: textOrNull,
  sendAt: time,
  ...contentOptions,
  subject: textOrNull,
  owner: textOrNull,
};

const json = either(record, text);
const when = either(time, text);
const filter = object<MessageFilter>({ ...mapFilter(() => text), json, since: when, until: when });

/** The options of each method of `Trunkline`. A test of types compares them with the methods' declarations. */
export const requestOptions = {
  sendMessage: { ...queue, ...message },
  sendMessageBatch: {
    ...queue,
    entries: required(arrayOf(object<Outgoing<MessageToSend, string>>(message))),
  },
  sendKeyedMessage: {
    ...queue,
    messageKey: required(text),
    ...keyedMessage,
    onConflict: textOrNull,
    maxDelaySeconds: orNull(seconds),
  },
  cancelKeyedMessage: { ...queue, messageKey: required(text) },
  receiveMessages: {
    ...queue,
    maxNumberOfMessages: orNull(number),
    visibilityTimeout: orNull(seconds),
    waitTimeSeconds: seconds,
    signal: orNull(signal),
    receiveRequestAttemptId: textOrNull,
  },
  deleteMessage: receipt,
  deleteMessageBatch: receipts,
  deleteMessageOrIgnore: receipt,
  deleteMessageBatchOrIgnore: receipts,
  deadLetterMessage: { ...receipt, reason: textOrNull },
  recordMessageError: { ...receipt, error: anything },
  failMessage: { ...receipt, error: anything, retryInSeconds: orNull(seconds) },
  releaseMessage: { ...receipt, delaySeconds: orNull(seconds) },
  releaseMessageBatch: { ...receipts, delaySeconds: orNull(seconds) },
  changeMessageVisibility: { ...queue, ...visibility },
  changeMessageVisibilityBatch: {
    ...queue,
    entries: required(arrayOf(object<VisibilityChange>(visibility))),
  },
  redriveMessages: { ...messages, destinationQueueName: orNull(target) },
  discardMessages: messages,
  cancelMessages: messages,
  eraseMessages: messages,
  eraseMatching: {
    filter: required(
      object<EraseMatchingRequest['filter']>({ json, text, group: text, match: text }),
    ),
    queuePattern: text,
    thisDatabaseOnly: flag,
  },
  expediteMessages: messages,
  replayMessages: messages,
  messageStatus: { ...queue, messageId: required(text) },
  searchMessages: { ...queue, filter, newestFirst: flag, signal: orNull(signal) },
  runMaintenance: {
    onlyIfDue: flag,
    timeLimitMs: milliseconds,
    onIdle: callback,
    signal: orNull(signal),
  },

  createQueue: { ...queue, attributes, tags },
  deleteQueue: queue,
  purgeQueue: queue,
  pauseQueue: queue,
  resumeQueue: queue,
  pauseGroup: { ...group, seconds },
  resumeGroup: group,
  listQueues: { queueNamePrefix: text },
  listProblems: { queueNamePrefix: text },
  listDeadLetterSourceQueues: queue,
  getQueueAttributes: queue,
  setQueueAttributes: { ...queue, attributes: required(attributes) },
  setQueueLimits: { ...queue, ...limitOptions },
  setArchiveRetention: { ...queue, retentionSeconds: required(seconds) },
  tagQueue: { ...queue, tags: required(tags) },
  untagQueue: { ...queue, tagKeys: texts },
  listQueueTags: queue,
  addPermission: { ...queue, label: required(text), awsAccountIds: texts, actions: texts },
  removePermission: { ...queue, label: required(text) },

  publish: { ...topic, ...publication },
  publishBatch: {
    ...topic,
    entries: required(arrayOf(object<Outgoing<MessageToPublish, string>>(publication))),
  },
  createTopic: { ...topic, attributes: record, tags },
  deleteTopic: topic,
  listTopics: {},
  getTopicAttributes: topic,
  setTopicAttributes: { ...topic, attributes: required(record) },
  tagTopic: { ...topic, tags: required(tags) },
  untagTopic: { ...topic, tagKeys: texts },
  listTopicTags: topic,
  subscribe: { ...topic, ...queue, attributes: record },
  unsubscribe: { ...topic, ...queue },
  setSubscriptionAttributes: { ...topic, ...queue, attributes: required(record) },
  listSubscriptions: topic,
  matchesFilterPolicy: {
    filterPolicy: required(either(record, text)),
    message: anything,
    messageAttributes,
    filterPolicyScope: textOrNull,
  },

  createSchedule: { ...schedule, messageBody: body, ...scheduleFields },
  updateSchedule: { ...schedule, messageBody: anything, ...scheduleFields },
  deleteSchedule: schedule,
  pauseSchedule: schedule,
  resumeSchedule: schedule,
  sendScheduleNow: schedule,
  getSchedule: schedule,
  listSchedules: {
    scheduleNamePrefix: textOrNull,
    maxResults: number,
    afterScheduleName: textOrNull,
  },
  cronTimes: { cron: required(text), timeZone: textOrNull, after: time, count: number },
};

export type Method = keyof typeof requestOptions;
