import { show } from '../number-range.ts';
import { statements } from '../schedules/statements.ts';
import { storable } from '../schedules/storable.ts';
import { requireKey } from './arguments.ts';
import type { JobContext } from './context.ts';
import { requireKnownOptions } from './known-options.ts';
import { schedulePrefix } from './names.ts';
import type { JobSchedule } from './types.ts';

const maxNameLength = 256;

export async function schedule(
  { callForValue, queue, adapt }: JobContext,
  key: string,
  given: JobSchedule,
  transaction: unknown,
): Promise<Date> {
  const name = scheduleNameOf(queue.name, key);
  const { cron, timeZone, value }: JobSchedule = Object(given);
  if (typeof cron !== 'string') {
    throw new TypeError(
      `A job's schedule needs a cron, as in schedule(key, { cron: '0 9 * * *' }), not ${show(cron)}.`,
    );
  }
  requireKnownOptions("A job's schedule", given, 'cron, timeZone, value');
  storable({ key, cron, timeZone });
  const executor = adapt(transaction);
  const values = [queue.name, name, key, await queue.serialize(value as never), cron, timeZone];
  return new Date(await callForValue<number>(statements.scheduleJob, values, executor));
}

export async function unschedule(
  { trunkline, queue, adapt }: JobContext,
  key: string,
  transaction: unknown,
): Promise<boolean> {
  const scheduleName = scheduleNameOf(queue.name, key);
  return await trunkline.deleteSchedule({ scheduleName }, adapt(transaction));
}

function scheduleNameOf(jobName: string, key: string): string {
  const prefix = `${schedulePrefix}${jobName}:`;
  const maxLength = maxNameLength - prefix.length;
  if ([...requireKey(key)].length > maxLength) {
    throw new RangeError(
      `The key of a schedule of ${jobName} has up to ${maxLength} characters, so it cannot be ${show(key)}.`,
    );
  }
  return prefix + key;
}
