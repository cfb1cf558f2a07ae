import type { MessageStatus } from '../../core/messages/message-status.ts';
import type { TransactionLike } from '../database/database.ts';
import type { JobContext } from './context.ts';

export const findJobsStatement = `
select coalesce(json_agg(job), '[]')::text as result
from trunkline._find_jobs(
  $1::text, string_to_array($2::text, ',')::uuid[], $3::text::boolean, $4::text::boolean
) as job`;

/** What `_find_jobs` returns. */
export interface FoundJob {
  index: number;
  /** Its state in the queue that has it, which may be a dead-letter queue. */
  state: Exclude<MessageStatus['state'], 'dead_lettered'>;
  hasFailed: boolean | null;
  /** The job was not found, but its ID may come from a send that has yet to commit. */
  mayBeUncommitted: boolean | null;
  hasArchive: boolean;
  lastError: string | null;
  /** The job that has the value of a send which returned this job's ID, because a worker was faster than its commit. */
  successorId: string | null;
  /** If later jobs have taken this job's place, a waiter asks for this one next time, and need not follow them again. */
  resumeId: string | null;
  result: string | null;
  progress: string | null;
}

export function isMessageId(value: unknown): value is string {
  return typeof value === 'string' && /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(value);
}

/** Returns the ID of the job that `status` reports instead of this one, if there is one. */
export async function findSuccessor(
  { callForValue, queue, schemas }: JobContext,
  messageId: unknown,
  executor: TransactionLike | undefined,
): Promise<string | undefined> {
  if (schemas.result === undefined || !isMessageId(messageId)) {
    return undefined;
  }
  const values = [queue.name, messageId, false, false];
  const [found] = await callForValue<FoundJob[]>(findJobsStatement, values, executor);
  return found?.successorId ?? undefined;
}
