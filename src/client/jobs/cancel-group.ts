import { TrunklineError } from '../../core/errors/error.ts';
import { show } from '../../core/number-range.ts';
import { isMessageIdentifier } from '../../sqs/text.ts';
import { statements } from '../requests/statements.ts';
import { maxLockRetries, pauseForLock } from './brief-locks.ts';
import type { JobContext } from './context.ts';
import { findKeyGroup } from './groups.ts';
import type { ClearStep } from './whole-job.ts';

export async function cancelGroup(
  job: JobContext,
  target: { group: unknown },
  transaction: unknown,
): Promise<boolean> {
  const { callForValue, queue, adapt } = job;
  // Even an undefined `id` or `phase` shows that the caller means only some of the group's jobs.
  const other = Object.keys(target).find((name) => name !== 'group');
  if (other !== undefined) {
    throw new TypeError(`A job's cancel takes { group } alone, without ${other}.`);
  }
  const { group } = target;
  const executor = adapt(transaction);
  const groupId = (await findKeyGroup(job, group, executor))?.groupId ?? group;
  if (typeof groupId !== 'string' || !isMessageIdentifier(groupId)) {
    throw new TypeError(`A job's cancel takes a messageGroupId as its group, not ${show(group)}.`);
  }
  let isCanceled = false;
  const cancelFrom = async (cursor: string | null): Promise<ClearStep> => {
    const values = [queue.name, groupId, cursor];
    const step = await callForValue<ClearStep>(statements.cancelJobGroup, values, executor);
    isCanceled ||= step.count > 0;
    return step;
  };
  let hasLastingLock = false;
  let cursor: string | null = null;
  do {
    let step: ClearStep = await cancelFrom(cursor);
    for (let retries = 0; step.locked !== null && !hasLastingLock;) {
      const { locked } = step;
      await pauseForLock();
      step = await cancelFrom(locked);
      // The cursor only descends, so a different one is progress.
      retries = step.locked === locked ? retries + 1 : 0;
      hasLastingLock = retries === maxLockRetries;
    }
    cursor = step.next;
  } while (cursor !== null);
  if (hasLastingLock) {
    throw new TrunklineError(
      'ServiceUnavailable',
      `Jobs of ${queue.name} remain in the group ${group}, because an open transaction has locked them. Try again.`,
    );
  }
  return isCanceled;
}
