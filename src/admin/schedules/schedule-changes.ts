import type { CreateScheduleRequest, Schedule } from '../../client/index.ts';
import { type ChangedValue, differences } from '../declared-queues/apply.ts';

type Settings = Readonly<Record<string, string>>;

/** Returns what defines a schedule, as strings by the names of the queues file. */
export function settingsOf(schedule: CreateScheduleRequest | Schedule): Settings {
  const { queueName, topicName, cron, timeZone, missedRuns, messageGroupId, subject } = schedule;
  const isStored = 'createdBy' in schedule;
  const attributes = Object.entries(schedule.messageAttributes ?? {}).map(
    ([name, { dataType, stringValue, binaryValue }]) => [
      `attribute ${name}${dataType === 'String' ? '' : ` (${dataType})`}`,
      stringValue ?? Buffer.from(binaryValue ?? []).toString('base64'),
    ],
  );
  const values = Object.entries({
    queueName,
    topicName,
    cron,
    sendAt: isStored && cron === undefined ? schedule.nextRunAt.toISOString() : undefined,
    timeZone,
    missedRuns,
    messageGroupId,
    subject,
    messageBody: schedule.messageBody,
    owner: isStored ? schedule.createdBy : schedule.owner,
  });
  return Object.fromEntries([...values, ...attributes].filter(([, value]) => value !== undefined));
}

/** A setting that was removed has an empty `after`. */
export function changesBetween(before: Settings, after: Settings): ChangedValue[] {
  const removed = Object.fromEntries(Object.keys(before).map((key) => [key, '']));
  return differences({ ...removed, ...after }, before, Object.is);
}
