import { setImmediate as nextTurn } from 'node:timers/promises';
import { call, pingStatement } from '../shared/call.ts';
import { sqlStateOf } from '../shared/errors/database-error.ts';
import type { Executor } from '../shared/executor.ts';
import { endsWithin } from '../shared/timers.ts';

/** A live connection may still be running a statement of the failed work. */
const probeTimeoutMs = 1_000;
/** The transaction has failed or has timed out, in PostgreSQL or in Prisma. That is the fault of its work. */
const endedByWork = /^(25|P2028)/;

type Work<Details> = (transaction: unknown, executor: Executor, details: Details) => Promise<void>;

/**
 * Calls `onConnectionLost`, if there is one, when the work of a transaction fails and its connection has broken. The
 * work's error cannot tell, because it may come from another database, and every ORM has errors of its own.
 */
export function watchingConnection<Details>(
  {
    signal,
    onConnectionLost,
  }: { signal: AbortSignal; onConnectionLost?: (() => void) | undefined },
  work: Work<Details>,
): Work<Details> {
  if (onConnectionLost === undefined) {
    return work;
  }
  return (transaction, executor, details) =>
    work(transaction, executor, details).catch(async (error: unknown) => {
      if ((await hasLostConnection(executor)) && !signal.aborted) {
        onConnectionLost();
      }
      throw error;
    });
}

async function hasLostConnection(transaction: Executor): Promise<boolean> {
  // By then, postgres.js has given up on a broken transaction, and no statement reaches its reopened connection.
  await nextTurn();
  const isBroken = call(transaction, pingStatement, []).then(
    () => false,
    (error: unknown) => !endedByWork.test(sqlStateOf(error) ?? ''),
  );
  return (await endsWithin(isBroken, probeTimeoutMs)) && (await isBroken);
}
