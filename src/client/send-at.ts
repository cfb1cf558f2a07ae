import { types } from 'node:util';
import { TrunklineError } from './error.ts';
import { warnOnce } from './mistakes/warn-once.ts';
import { requireFinite } from './number-range.ts';
import type { MessageToSend } from './requests.ts';

const dateHint = "sendAt must be a valid Date, such as new Date('2030-01-31T09:00Z').";

type Timing = Pick<MessageToSend, 'delaySeconds' | 'sendAt'>;

/** Returns the reason why a message's `sendAt` cannot apply, if there is one. */
export function findSendAtProblem(
  queueName: string,
  { sendAt, delaySeconds }: Timing,
): string | undefined {
  if (sendAt === undefined || sendAt === null) {
    return undefined;
  }
  if (delaySeconds !== undefined) {
    return 'Pass either sendAt or delaySeconds, not both.';
  }
  if (String(queueName).endsWith('.fifo')) {
    return 'A FIFO queue cannot delay a single message. Call createSchedule({ scheduleName, queueName, messageBody, messageGroupId, sendAt }).';
  }
  return types.isDate(sendAt) ? undefined : dateHint;
}

/** Only warns, because working programs spread a record that has its own `sendAt` into the request. */
export function dropUnusableSendAt(queueName: string, message: MessageToSend): MessageToSend {
  const problem = findSendAtProblem(queueName, message);
  if (problem === undefined) {
    return message;
  }
  warnOnce(problem, () => `This send ignores sendAt. ${problem}`);
  const { sendAt: _, ...rest } = message;
  return rest;
}

/** Returns a message's element of the JSON list of delays: its seconds, or its `sendAt` in seconds since 1970. */
export function toDelay({
  delaySeconds,
  sendAt,
}: MessageToSend): number | { at: number } | undefined {
  if (delaySeconds !== undefined) {
    return Math.ceil(requireFinite('delaySeconds', delaySeconds));
  }
  if (sendAt === undefined || sendAt === null) {
    return undefined;
  }
  if (Number.isNaN(sendAt.getTime())) {
    throw new TrunklineError('InvalidParameterValue', dateHint);
  }
  return { at: sendAt.getTime() / 1000 };
}

/**
 * Returns the SQL for the seconds of an element from {@link toDelay}. The database's clock decides when a message is
 * due, so only a delay that is computed there is never too short.
 */
export function delaySql(element: string): string {
  return `case json_typeof(${element})
    when 'object' then greatest(0, ceil((${element} ->> 'at')::numeric - extract(epoch from statement_timestamp())))
    when 'number' then ${element}::text::numeric
  end::bigint`;
}
