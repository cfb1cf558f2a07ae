import type { UnknownOption } from '../../core/options/check-options.ts';

/** The members of a message from a receive, a search, a job's `list` or `onFailed`. */
export const messageMembers = [
  'messageId',
  'receiptHandle',
  'body',
  'messageAttributes',
  'messageGroupId',
  'receiveCount',
  'sentAt',
  'firstReceivedAt',
  'senderId',
  'messageDeduplicationId',
  'sequenceNumber',
  'traceHeader',
  'deadLetterQueueSourceArn',
  'value',
  'key',
  'state',
  'visibleAt',
  'retryAt',
  'archivedAt',
  'lastError',
  'error',
  'errors',
  'reason',
  'phase',
  'firstSentAt',
  'totalAttempts',
  'result',
  'progress',
] as const;

export const scheduleMembers = [
  'scheduleName',
  'queueName',
  'topicName',
  'cron',
  'timeZone',
  'missedRuns',
  'messageBody',
  'messageAttributes',
  'priority',
  'messageGroupId',
  'subject',
  'status',
  'nextRunAt',
  'lastRunAt',
  'lastError',
  'createdBy',
] as const;

/** Whether the member comes from a received message or a stored schedule, which may be spread into a request. */
export function isSpread({ name, holder }: UnknownOption): boolean {
  const isAmong = (names: readonly string[]): boolean => names.includes(name);
  const isMessage =
    'receiveCount' in holder ||
    ('messageId' in holder && ('body' in holder || 'receiptHandle' in holder));
  return (
    (isMessage && isAmong(messageMembers)) ||
    ('nextRunAt' in holder && isAmong(scheduleMembers)) ||
    // The attributes of a Lambda's record have these, and they are always empty.
    ('dataType' in holder && isAmong(['stringListValues', 'binaryListValues']))
  );
}
