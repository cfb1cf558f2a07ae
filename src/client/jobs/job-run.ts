import type { Runnable } from './list-jobs.ts';
import type { FailedJob, JobMessage } from './types.ts';

/** One attempt of a job's handler or of its `onFailed`. For `onFailed`, all but `attempt` describe the failed job. */
export interface JobRun {
  name: string;
  isOnFailed: boolean;
  messageId: string;
  /** Counts from 1. */
  attempt: number;
  key: string | undefined;
  messageGroupId: string | undefined;
  /** Undefined if the body is no JSON, or the schema rejects it. */
  value: unknown;
}

/** What `_send_failure_notices` sends. */
export type Notice = Omit<FailedJob, 'value'>;

/** @param message has no `value` if it is invalid, or the attempt ended before it was parsed */
export function toRun(
  { job, owner }: Runnable,
  message: Omit<JobMessage, 'value'> & { value?: unknown },
): JobRun {
  const isOnFailed = job !== owner;
  const { messageId, key, messageGroupId } = (isOnFailed && (message.value as Notice)) || message;
  return {
    name: owner.name,
    isOnFailed,
    messageId,
    attempt: message.receiveCount,
    key,
    messageGroupId,
    value: isOnFailed ? undefined : message.value,
  };
}
