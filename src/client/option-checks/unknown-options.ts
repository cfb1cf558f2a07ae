import { optionMembers } from './members.ts';
import { warnOnce } from './warn-once.ts';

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

export function warnOfUnknown(caller: string, name: string, known: readonly string[]): void {
  warnOnce(name, () => `${caller} ignores the option ${name}. ${adviceOn(name, known)}`);
}

export function refuseUnknown(caller: string, name: string, known: readonly string[]): never {
  throw new TypeError(`${caller} has no option ${name}. ${adviceOn(name, known)}`);
}

function adviceOn(name: string, known: readonly string[]): string {
  const [, text] = advice.find(([names]) => names.test(name)) ?? [];
  if (text !== undefined) {
    return text;
  }
  const similar = known.filter((each) => each.toLowerCase().includes(name.toLowerCase()));
  // These two are part of unrelated options, such as messageGroupId and queueName.
  return similar.length > 0 && !/^(id|name)$/i.test(name)
    ? `Did you mean ${similar.join(' or ')}?`
    : `It takes ${known.join(', ')}.`;
}

export function checkOptions(caller: keyof typeof optionMembers, options: object): void {
  const known = optionMembers[caller].split(', ');
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && !known.includes(name)) {
      refuseUnknown(caller, name, known);
    }
  }
}
