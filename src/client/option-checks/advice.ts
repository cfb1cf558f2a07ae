/** What other queues call their options, and options that belong to another call. */
const advice: readonly (readonly [names: RegExp, advice: string])[] = [
  [
    /^(attempts|maxAttempts|retries|retryLimit|maxReceiveCount|deadLetter(Queue)?)$/,
    'The queue limits attempts: createQueue({ queueName, attributes: { RedrivePolicy: { deadLetterTargetArn, maxReceiveCount } } }). For a job, use defineJob(name, { attempts }).',
  ],
  [
    /^(backoff|retryDelay|retryBackoff)$/,
    'The consumer delays retries: new Consumer({ source, handler, backoff: exponentialBackoff({ baseSeconds }) }). For a job, use defineJob(name, { backoff }).',
  ],
  [
    /^(limits|limiter|maxInFlight|maxPerSecond|maxInFlightPerGroup)$/,
    'Set limits with setQueueLimits({ queueName, maxInFlight, maxPerSecond, maxInFlightPerGroup }).',
  ],
  [
    /^(concurrency|localConcurrency)$/,
    'Set it on the consumer: new Consumer({ source, handler, concurrency }).',
  ],
  [
    /^archiveRetentionSeconds$/,
    'Turn the archive on with setArchiveRetention({ queueName, retentionSeconds }).',
  ],
  [
    /^(jobId|jobKey|singletonKey|messageKey)$/,
    'To deduplicate by key, call sendKeyedMessage({ queueName, messageKey, messageBody }).',
  ],
  [/^(startAfter|runAt)$/, 'To send later, call sendMessage({ queueName, messageBody, sendAt }).'],
  [
    /^(sendAt|repeat|cron)$/,
    'To send later or repeatedly, call createSchedule({ scheduleName, queueName, messageBody }) with sendAt or cron. For a job, use defineJob(name, { cron }).',
  ],
  [/^tz$/, 'Did you mean timeZone?'],
];

/** The advice names the calls of plain queues, so the methods of a job do without it. */
export function adviceOn(name: string): string | undefined {
  return advice.find(([names]) => names.test(name))?.[1];
}
