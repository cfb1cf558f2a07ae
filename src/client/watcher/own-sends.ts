import { isAutocommit } from '../../core/executor.ts';
import { nativeTransactionOf } from '../../core/pools/identity.ts';
import { databaseOf } from '../database/database.ts';
import type { MessageToSend } from '../requests/requests.ts';
import { wakePolls } from './waiters.ts';

// The library knows when its own sends commit, so it wakes the polls on the same pool sooner than the watcher could.

/** The queues that a transaction has sent to, if the library has opened it. */
const queuesOf = new WeakMap<object, Set<string>>();

/** Wakes a poll of the queue now, or after the commit of a transaction that `wakingAfterCommit` runs. */
export function noteSend(
  trunkline: object,
  queueName: string,
  messages: readonly Pick<MessageToSend, 'delaySeconds'>[],
  transaction: unknown,
): void {
  if (messages.every(({ delaySeconds }) => delaySeconds)) {
    return;
  }
  if (transaction === undefined || isAutocommit(transaction)) {
    wakePolls(databaseOf(trunkline), queueName);
  } else {
    queuesOf.get(nativeTransactionOf(Object(transaction)))?.add(queueName);
  }
}

/** @param commit runs a transaction, and passes `track` each object through which the application can send in it */
export async function wakingAfterCommit<Result>(
  trunkline: object,
  commit: (track: (...handles: unknown[]) => void) => Promise<Result>,
): Promise<Result> {
  const queueNames = new Set<string>();
  const result = await commit((...handles) => {
    for (const handle of handles) {
      queuesOf.set(Object(handle), queueNames);
    }
  });
  for (const queueName of queueNames) {
    wakePolls(databaseOf(trunkline), queueName);
  }
  return result;
}
