const common = 'messageAttributes?, priority?, messageGroupId?';
const message =
  `messageBody, delaySeconds?, sendAt?, ${common}, messageDeduplicationId?, traceHeader?` as const;
const publication =
  `message, subject?, ${common}, messageDeduplicationId?, traceHeader?, messageStructure?` as const;
const schedule =
  `queueName?, topicName?, cron?, timeZone?, missedRuns?, sendAt?, ${common}, subject?, owner?` as const;
const receipt = 'queueName, receiptHandle';

/** The members of each method's request, as errors show them. A question mark means that one may be left out. */
export const requestMembers = {
  sendMessage: `queueName, ${message}`,
  sendMessageBatch: 'queueName, entries',
  sendKeyedMessage: `queueName, messageKey, messageBody, onConflict?, delaySeconds?, sendAt?, maxDelaySeconds?, ${common}, traceHeader?`,
  cancelKeyedMessage: 'queueName, messageKey',
  receiveMessages:
    'queueName, maxNumberOfMessages?, visibilityTimeout?, waitTimeSeconds?, signal?, receiveRequestAttemptId?',
  deleteMessage: receipt,
  deleteMessageBatch: 'queueName, receiptHandles',
  deleteMessageOrIgnore: receipt,
  deleteMessageBatchOrIgnore: 'queueName, receiptHandles',
  deadLetterMessage: `${receipt}, reason?`,
  recordMessageError: `${receipt}, error?`,
  failMessage: `${receipt}, error?, retryInSeconds?`,
  releaseMessage: `${receipt}, delaySeconds?`,
  releaseMessageBatch: 'queueName, receiptHandles, delaySeconds?',
  changeMessageVisibility: `${receipt}, visibilityTimeout`,
  changeMessageVisibilityBatch: 'queueName, entries',
  redriveMessages: 'queueName, messageIds, destinationQueueName?',
  discardMessages: 'queueName, messageIds',
  cancelMessages: 'queueName, messageIds',
  eraseMessages: 'queueName, messageIds',
  expediteMessages: 'queueName, messageIds',
  replayMessages: 'queueName, messageIds',
  messageStatus: 'queueName, messageId',
  searchMessages: 'queueName, filter?, newestFirst?, signal?',
  runMaintenance: 'onlyIfDue?, timeLimitMs?, onIdle?, signal?',

  createQueue: 'queueName, attributes?, tags?',
  deleteQueue: 'queueName',
  purgeQueue: 'queueName',
  pauseQueue: 'queueName',
  resumeQueue: 'queueName',
  pauseGroup: 'queueName, messageGroupId, seconds?',
  resumeGroup: 'queueName, messageGroupId',
  listQueues: 'queueNamePrefix?',
  listProblems: 'queueNamePrefix?',
  listDeadLetterSourceQueues: 'queueName',
  getQueueAttributes: 'queueName',
  setQueueAttributes: 'queueName, attributes',
  setQueueLimits: 'queueName, maxInFlight?, maxPerSecond?, maxInFlightPerGroup?',
  setArchiveRetention: 'queueName, retentionSeconds',
  tagQueue: 'queueName, tags',
  untagQueue: 'queueName, tagKeys',
  listQueueTags: 'queueName',
  addPermission: 'queueName, label, awsAccountIds, actions',
  removePermission: 'queueName, label',

  publish: `topicName, ${publication}`,
  publishBatch: 'topicName, entries',
  createTopic: 'topicName, attributes?, tags?',
  deleteTopic: 'topicName',
  getTopicAttributes: 'topicName',
  setTopicAttributes: 'topicName, attributes',
  tagTopic: 'topicName, tags',
  untagTopic: 'topicName, tagKeys',
  listTopicTags: 'topicName',
  subscribe: 'topicName, queueName, attributes?',
  unsubscribe: 'topicName, queueName',
  setSubscriptionAttributes: 'topicName, queueName, attributes',
  listSubscriptions: 'topicName',
  matchesFilterPolicy: 'filterPolicy, message?, messageAttributes?, filterPolicyScope?',

  createSchedule: `scheduleName, messageBody, ${schedule}`,
  updateSchedule: `scheduleName, messageBody?, ${schedule}`,
  deleteSchedule: 'scheduleName',
  pauseSchedule: 'scheduleName',
  resumeSchedule: 'scheduleName',
  sendScheduleNow: 'scheduleName',
  getSchedule: 'scheduleName',
  listSchedules: 'scheduleNamePrefix?, maxResults?, afterScheduleName?',
  cronTimes: 'cron, timeZone?, after?, count?',
} as const;

/** The members of each of a batch's `entries`. */
export const entryMembers = {
  sendMessageBatch: message,
  publishBatch: publication,
  changeMessageVisibilityBatch: 'receiptHandle, visibilityTimeout',
} as const;

/** The methods that send, now or later. An option that they ignored could deliver a message at the wrong time. */
export const sendMethods: ReadonlySet<keyof typeof requestMembers> = new Set([
  'sendMessage',
  'sendMessageBatch',
  'sendKeyedMessage',
  'publish',
  'publishBatch',
  'createSchedule',
  'updateSchedule',
] as const);

/** The members of a message from a receive, a search, a job's `list` or `onFailed`, which may be spread into a send. */
export const receivedMembers =
  'messageId, receiptHandle, body, messageAttributes, messageGroupId, receiveCount, sentAt, firstReceivedAt, senderId, messageDeduplicationId, sequenceNumber, traceHeader, deadLetterQueueSourceArn, value, key, state, visibleAt, retryAt, archivedAt, lastError, error, errors, reason, phase, firstSentAt, totalAttempts, result, progress';

/** What a stored schedule has beyond the request that creates it. */
export const storedScheduleMembers = 'status, nextRunAt, lastRunAt, lastError, createdBy';

/** The options of constructors and functions. */
export const optionMembers = {
  Trunkline: 'maximumPauseMs, watchCommits, watcherPool, tracing',
  DatabaseSource: 'poolSize',
  Consumer:
    'source, handler, transactionalHandler, batchHandler, transactionalBatchHandler, concurrency, batchSize, batchWaitMs, visibilityTimeout, heartbeatIntervalMs, waitTimeSeconds, backoff, handlerTimeoutMs, requestTimeoutMs, stopTimeoutMs, stopOnSignals, maintenance, recordErrors, tracing',
  Worker:
    'concurrency, label, middleware, stopOnSignals, stopTimeoutMs, poolSize, maintenance, recordErrors, tracing',
  defineJob:
    'handler, transactionalHandler, onFailed, schema, attempts, backoff, handlerTimeoutMs, visibilityTimeout, heartbeatIntervalMs, concurrency, limits, finishWithin, cron, timeZone, deadLetterQueueName, archiveRetentionSeconds',
  declareJob:
    'hasOnFailed, schema, result, progress, attempts, backoff, handlerTimeoutMs, visibilityTimeout, heartbeatIntervalMs, concurrency, limits, finishWithin, cron, timeZone, deadLetterQueueName, archiveRetentionSeconds',
  defineQueue: 'schema, onInvalid',
  defineTopic: 'schema, onInvalid',
  exponentialBackoff: 'baseSeconds, maximumSeconds',
} as const;
