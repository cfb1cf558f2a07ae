import { TrunklineError } from '../../core/errors/error.ts';
import { show } from '../../core/number-range.ts';
import { checkOptions } from '../../core/options/check-options.ts';
import { text } from '../../core/options/option-types.ts';
import { isMessageIdentifier } from '../../sqs/text.ts';
import { statements } from '../requests/statements.ts';
import { requireKey } from './arguments.ts';
import { maxLockRetries, pauseForLock } from './brief-locks.ts';
import type { JobContext } from './context.ts';
import { isMessageId } from './find-jobs.ts';
import { findKeyGroup } from './groups.ts';

/** The result of `_erase_jobs`. */
interface EraseAttempt {
  messageIds: string[];
  isLocked: boolean;
  isElsewhere: boolean;
}

export async function erase(
  job: JobContext,
  selector: unknown,
  transaction: unknown,
): Promise<number> {
  const { callForValue, queue, adapt } = job;
  checkOptions("a job's erase", selector, { id: text, key: text, group: text });
  // A member that is undefined by mistake must not widen the erasure.
  const [[name, value] = [], ...others] = Object.entries(selector ?? {});
  if (others.length > 0 || (name !== 'id' && name !== 'key' && name !== 'group')) {
    throw new TypeError("A job's erase takes one of { id }, { key } and { group }.");
  }
  const executor = adapt(transaction);
  const values = [
    queue.name,
    name === 'id' ? requireId(value) : null,
    name === 'key' ? requireKey(value) : null,
    name === 'group'
      ? requireGroup((await findKeyGroup(job, value, executor))?.groupId ?? value)
      : null,
  ];
  // A job and its notice can go in different attempts.
  let erased = new Set<string>();
  for (let retries = 0; ; retries += 1) {
    const attempt = await callForValue<EraseAttempt>(statements.eraseJobs, values, executor);
    erased = erased.union(new Set(attempt.messageIds));
    if (!attempt.isLocked) {
      if (attempt.isElsewhere) {
        throw new TrunklineError(
          'UnsupportedOperation',
          `Jobs of ${queue.name} may remain, because its queue or dead-letter queue has messages in another database. Erase them there.`,
        );
      }
      return erased.size;
    }
    if (retries === maxLockRetries) {
      // The selector may be personal data itself, so the error does not repeat it.
      throw new TrunklineError(
        'ServiceUnavailable',
        `Jobs of ${queue.name} remain, because an open transaction has locked them. Try again.`,
      );
    }
    await pauseForLock();
  }
}

function requireId(id: unknown): string {
  if (!isMessageId(id)) {
    throw new TypeError(`A job's erase takes a messageId as its id, not ${show(id)}.`);
  }
  return id;
}

function requireGroup(group: unknown): string {
  if (typeof group !== 'string' || !isMessageIdentifier(group)) {
    throw new TypeError(`A job's erase takes a messageGroupId as its group, not ${show(group)}.`);
  }
  return group;
}
