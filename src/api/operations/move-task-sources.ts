import type { LocatedQueue } from '../../engine/queue-database.ts';
import type { RequestContext } from './operation.ts';

/** Lookups that begin together share a statement. */
const batchSize = 500;

/**
 * Requires the permission to return dead letters to where they came from. Every current source must allow
 * SendMessage, and no former source that still has dead letters in the queue may deny it.
 *
 * @throws {SqsError} AccessDenied
 */
export async function requireSendToSources(
  { access, databases }: RequestContext,
  queue: LocatedQueue,
): Promise<void> {
  // Only users have policies. An unsigned request that is subject to one cannot start a task.
  if (access.user === undefined) {
    return;
  }
  const current = new Set<string>();
  let page: string[] = [];
  do {
    page = await databases.listDeadLetterSourceNames(queue, {
      after: page.at(-1),
      limit: batchSize,
    });
    for (const name of page) {
      current.add(name);
    }
  } while (page.length === batchSize);

  const names = [...new Set([...current, ...(await listOrigins(queue))])];
  for (let start = 0; start < names.length; start += batchSize) {
    const sources = await Promise.all(
      names
        .slice(start, start + batchSize)
        .map((name) => databases.findQueue({ accountId: queue.accountId, name })),
    );
    for (const source of sources.filter((found) => found !== undefined)) {
      if (current.has(source.name)) {
        access.require('SendMessage', source);
      } else {
        access.requireNoDenial('SendMessage', source);
      }
    }
  }
}

/** A task waits for the messages of a queue that is moving, so those in its old place count too. */
async function listOrigins(queue: LocatedQueue): Promise<string[]> {
  const oldPlace = await queue.findOldPlace?.();
  const names: string[][] = [];
  // Messages go from the detour to the old place and then to the queue. Reading in that order misses none.
  for (const { home, id } of oldPlace === undefined ? [queue] : [queue, oldPlace, queue]) {
    names.push(await home.moveTasks.listOrigins(id));
  }
  return names.flat();
}
