import { types } from 'node:util';
import { TrunklineError } from './error.ts';
import { warnOnce } from './mistakes/warn-once.ts';
import { requireFinite } from './number-range.ts';
import type { MessageToSend } from './requests.ts';

/** Returns a message's element of the JSON list of delays: its seconds, or its `sendAt` in seconds since 1970. */
export function toDelay({
  delaySeconds,
  sendAt,
}: MessageToSend): number | { at: number } | undefined {
  if (delaySeconds !== undefined) {
    // Working programs compute the delay from a record's own sendAt, and spread that record into the request.
    if (sendAt) {
      warnOnce('sendAt with delaySeconds', () => 'A send that has delaySeconds ignores sendAt.');
    }
    return Math.ceil(requireFinite('delaySeconds', delaySeconds));
  }
  if (sendAt === undefined || sendAt === null) {
    return undefined;
  }
  if (!types.isDate(sendAt) || Number.isNaN(sendAt.getTime())) {
    throw new TrunklineError(
      'InvalidParameterValue',
      "sendAt must be a valid Date, such as new Date('2030-01-31T09:00Z').",
    );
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

/** @throws {TrunklineError} for a FIFO queue, which would otherwise refuse only the times that are still ahead */
export function usesSendAt(queueName: string, messages: readonly MessageToSend[]): boolean {
  const isUsed = messages.some(({ sendAt }) => sendAt);
  if (isUsed && String(queueName).endsWith('.fifo')) {
    throw new TrunklineError(
      'InvalidParameterValue',
      'A FIFO queue cannot delay a single message, so it takes no sendAt. Call createSchedule({ scheduleName, queueName, messageBody, messageGroupId, sendAt }).',
    );
  }
  return isUsed;
}
