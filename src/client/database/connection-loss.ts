import type { EventEmitter } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { call, pingStatement } from '../../core/call.ts';
import { sqlStateOf } from '../../core/errors/database-error.ts';
import type { Executor } from '../../core/executor.ts';
import { endsWithin } from '../../core/timers.ts';
import { clientOf } from './adapters/drivers.ts';

/** A live connection may still be running a statement of the failed work. */
const probeTimeoutMs = 1_000;
/** The transaction has failed or has timed out, in PostgreSQL or in Prisma. That is the fault of its work. */
const endedByWork = /^(25|P2028)/;
/** PostgreSQL has ended a transaction that was idle or open for too long. If a statement gets this, no probe does. */
const timedOut = /^25P0[34]/;

type Work<Details> = (transaction: unknown, executor: Executor, details: Details) => Promise<void>;

interface Options {
  signal: AbortSignal;
  onConnectionLost?: (() => void) | undefined;
}

/**
 * Runs work in the transaction that `open` begins. Calls `onConnectionLost`, if there is one, when the work fails and
 * its connection has broken. The work's error cannot tell, because it may come from another database, and every ORM has
 * errors of its own.
 *
 * @param open calls the `onConnectionLost` of its options if the driver gives up while the work is running
 */
export async function watchingConnection<Details, Given extends Options>(
  options: Given,
  work: Work<Details>,
  open: (work: Work<Details>, options: Given) => Promise<void>,
): Promise<void> {
  const { signal, onConnectionLost } = options;
  if (onConnectionLost === undefined) {
    return await open(work, options);
  }
  // An ORM hides why its connection broke, and also refuses statements after the work's own rollback.
  let client: EventEmitter | undefined;
  let clientError: unknown;
  const onError = (error: unknown): void => {
    clientError ??= error;
  };
  let refusal: unknown;
  const watched: Work<Details> = async (transaction, executor, details) => {
    // `on` returns the client without its revocable wrapper, which would refuse to remove the listener.
    client = (await clientOf(Object(transaction)))?.on('error', onError);
    try {
      await work(transaction, executor, details);
    } catch (error) {
      refusal = timedOut.test(sqlStateOf(error) ?? '') ? undefined : await probe(executor);
      throw error;
    } finally {
      client?.removeListener('error', onError);
    }
  };
  let hasGivenUp = false;
  const onGivenUp = (): void => {
    hasGivenUp = true;
  };
  try {
    await open(watched, { ...options, onConnectionLost: onGivenUp });
  } catch (error) {
    const cause = hasGivenUp ? error : refusal;
    const sqlState = sqlStateOf(clientError ?? cause);
    // Knex gives up with whatever error the work passes to `rollback`, so that is no response of the server.
    const isIntact = client && !clientError && (hasGivenUp || sqlState === undefined);
    if (cause && !isIntact && !endedByWork.test(sqlState ?? '') && !signal.aborted) {
      onConnectionLost();
    }
    throw error;
  }
}

/** Returns the error with which the transaction refuses a statement, if it does. */
async function probe(transaction: Executor): Promise<unknown> {
  // By then, postgres.js has given up on a broken transaction, and no statement reaches its reopened connection.
  await nextTurn();
  const refusal = call(transaction, pingStatement, []).then(
    () => undefined,
    (error: unknown) => error,
  );
  return (await endsWithin(refusal, probeTimeoutMs)) ? await refusal : undefined;
}
