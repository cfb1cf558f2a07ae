import { keyStatements, toKeyParameters } from '../keys/statements.ts';
import { requireKey } from './arguments.ts';
import type { JobContext } from './context.ts';
import { status } from './lookups.ts';
import type { JobStatus } from './types.ts';

export async function statusOfKey(
  job: JobContext,
  key: string,
  transaction: unknown,
): Promise<(JobStatus & { messageId: string }) | undefined> {
  const values = toKeyParameters({ queueName: job.queue.name, messageKey: requireKey(key) });
  const id = await job.callForValue<string | null>(
    keyStatements.findJob,
    values,
    job.adapt(transaction),
  );
  return id === null ? undefined : { ...(await status(job, id, transaction)), messageId: id };
}
