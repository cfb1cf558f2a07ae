import type { ScheduleFields } from '../../../src/admin/console/schedules/schedule-shapes.ts';
import type { Edits, Values } from '../../parts/edits.ts';

export const labels = {
  queueName: 'Queue',
  topicName: 'Topic',
  cron: 'Cron expression',
  timeZone: 'Time zone',
  missedRuns: 'Runs missed in an outage',
  sendAt: 'Send at',
  messageBody: 'Body',
  messageGroupId: 'Message group',
  subject: 'Subject',
  messageAttributes: 'Attributes',
};

export type FieldName = keyof typeof labels;
export type ScheduleEdits = Edits<FieldName, ScheduleFields>;
type Attributes = NonNullable<ScheduleFields['messageAttributes']>;

/** Returns a schedule as inputs hold it. They normalize line breaks and round times. */
export function toValues(stored: ScheduleFields): Values<FieldName> {
  return {
    queueName: stored.queueName ?? '',
    topicName: stored.topicName ?? '',
    cron: stored.cron ?? '',
    timeZone: stored.timeZone ?? 'UTC',
    missedRuns: stored.missedRuns ?? 'once',
    sendAt: stored.sendAt ? toLocalInput(new Date(stored.sendAt)) : '',
    messageBody: withLineFeeds(stored.messageBody ?? ''),
    messageGroupId: stored.messageGroupId ?? '',
    subject: stored.subject ?? '',
    messageAttributes: describeAttributes(Object.entries(stored.messageAttributes ?? {})),
  };
}

/** Returns attributes as one text, which is the same for the stored ones and for a form that shows them. */
export function describeAttributes(attributes: readonly [string, Attributes[string]][]): string {
  const lines = attributes.map(
    ([name, { DataType, StringValue, BinaryValue }]) =>
      `${name} (${DataType}): ${JSON.stringify(withLineFeeds(StringValue ?? BinaryValue ?? ''))}`,
  );
  return lines.sort().join('\n');
}

/** Attributes are saved together, so the untouched ones need their stored line breaks back. */
export function keepUntouched(edited: Attributes, stored: Attributes = {}): Attributes {
  const originals = new Map(Object.entries(stored).map((one) => [describeAttributes([one]), one]));
  return Object.fromEntries(
    Object.entries(edited).map((one) => originals.get(describeAttributes([one])) ?? one),
  );
}

function withLineFeeds(text: string): string {
  return text.replace(/\r\n?/g, '\n');
}

/** An input leaves out the seconds of a whole minute. */
function toLocalInput(time: Date): string {
  const local = new Date(time.getTime() - time.getTimezoneOffset() * 60_000);
  return local.toISOString().slice(0, 19).replace(/:00$/, '');
}
