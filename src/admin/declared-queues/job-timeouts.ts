import type { StoredRetentions } from './job-retentions.ts';
import type { DeclaredQueue } from './queues-file.ts';

const timeoutOfNewQueue = 30;
/** Every receive reads the queue's row, so the record must stay small. */
const maxRecordedTimeouts = 10;

/**
 * Returns the queue with a job's `visibilityTimeout`, which SQS clients and SQL callers get only from its attribute.
 *
 * Each value raises the attribute once. The queue records the values that it has seen, so that neither a later deploy
 * nor a rollback undoes an operator's change.
 */
export function planVisibilityTimeout(
  queue: DeclaredQueue,
  declaredSeconds: number | undefined,
  { queues, visibilityLimitSeconds }: StoredRetentions,
): DeclaredQueue {
  // Only a worker checks this option, so a value that the queue cannot take must not fail a deploy.
  const seconds = Math.min(Math.ceil(Number(declaredSeconds)), visibilityLimitSeconds);
  const stored = queues.get(queue.name);
  const seen = stored?.declared?.visibilityTimeouts ?? [];
  if (!(seconds > 0) || seen.includes(seconds)) {
    return queue;
  }
  const isRaised = seconds > (stored?.visibilityTimeout ?? timeoutOfNewQueue);
  const visibilityTimeouts = [...seen, seconds].slice(-maxRecordedTimeouts);
  return {
    ...queue,
    attributes: { ...queue.attributes, ...(isRaised && { VisibilityTimeout: seconds }) },
    retentionsToRecord: { ...queue.retentionsToRecord, visibilityTimeouts },
  };
}
