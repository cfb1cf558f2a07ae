import { keyStatements, toKeyParameters } from '../requests/keys/statements.ts';
import { requireKey } from './arguments.ts';
import type { JobContext } from './context.ts';
import { status } from './lookups.ts';
import type { JobStatus } from './types.ts';

const unfinishedPhases: readonly JobStatus['phase'][] = ['queued', 'running', 'retrying'];

export async function statusOfKey(
  job: JobContext,
  key: string,
  transaction: unknown,
): Promise<(JobStatus & { messageId: string }) | undefined> {
  const values = toKeyParameters({ queueName: job.queue.name, messageKey: requireKey(key) });
  const find = (): Promise<string | null> =>
    job.callForValue(keyStatements.findJob, values, job.adapt(transaction));
  let previousId: string | undefined;
  let messageId = await find();
  // A job that ends between the two statements may have a successor.
  while (messageId !== null && messageId !== previousId) {
    const found = await status(job, messageId, transaction);
    if (unfinishedPhases.includes(found.phase)) {
      return { ...found, messageId };
    }
    previousId = messageId;
    messageId = await find();
  }
  return undefined;
}
