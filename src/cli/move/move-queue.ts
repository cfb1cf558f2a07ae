import { setTimeout as sleep } from 'node:timers/promises';
import type { QueueDatabase } from '../../engine/queue-database.ts';
import type { Databases } from '../../engine/routing/databases.ts';
import { homeOf } from '../../engine/routing/plan.ts';
import { Reconciler } from '../../engine/routing/reconciler.ts';
import { queueDoesNotExist } from '../../sqs/errors.ts';
import type { QueueAddress } from '../../sqs/queue-address.ts';
import { CommandError } from '../command-error.ts';

/** How long to wait for the previous move to end, and then for this one to begin. */
const waitMs = 10_000;
const retryPauseMs = 100;

/**
 * Gives a queue a new home. The servers transfer its messages, and complete the move if this is interrupted.
 *
 * @returns whether the queue was elsewhere before
 * @throws {SqsError} QueueDoesNotExist
 */
export async function moveQueue(
  databases: Databases,
  address: QueueAddress,
  target: QueueDatabase,
): Promise<boolean> {
  await waitFor(async () => {
    const found = await databases.findQueue(address);
    return found?.home === target || !(found?.movesFrom || found?.hasDetour);
  });
  const queue = await databases.findQueue(address);
  if (queue === undefined) {
    throw queueDoesNotExist();
  }
  if (queue.home === target) {
    return false;
  }
  const other = await target.store.findQueue(address);
  if (other !== undefined && other.movesFrom !== queue.home.name) {
    throw new CommandError(`Another queue named ${address.name} exists in ${target.name}.`);
  }
  const { RedrivePolicy } = await queue.home.store.describeQueue(queue, {
    region: '',
    names: ['RedrivePolicy'],
  });
  await databases.routeDeadLetters(target, RedrivePolicy);
  await databases.routeSources(target, address);
  await queue.home.statements.run(
    'select trunkline._queue_to_move($1, $2) from trunkline._limit_lock_waits($3)',
    [queue.id, target.name, waitMs],
  );
  const hasArrived = await waitFor(async () => {
    const { places } = await new Reconciler(databases).reconcile(address);
    return homeOf(places)?.database === target.name;
  });
  if (!hasArrived) {
    throw new CommandError(
      `The queue ${address.name} has not moved from ${queue.home.name} to ${target.name} yet, because a database is unavailable or the queue is locked. The servers keep trying, and \`trunkline doctor\` shows the state.`,
    );
  }
  return true;
}

async function waitFor(isDone: () => Promise<boolean>): Promise<boolean> {
  const deadlineMs = performance.now() + waitMs;
  while (!(await isDone())) {
    if (performance.now() > deadlineMs) {
      return false;
    }
    await sleep(retryPauseMs);
  }
  return true;
}
