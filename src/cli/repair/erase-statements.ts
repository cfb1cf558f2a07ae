import { type ErasureFilter, toFilterJson } from '../../core/messages/message-search.ts';
import type { LocatedQueue } from '../../engine/queue-database.ts';
import { isUnavailable } from '../../engine/routing/database-set.ts';
import type { Databases } from '../../engine/routing/databases.ts';
import { contention } from '../../postgres/contention/contention.ts';
import { retryWhileBusy } from '../../postgres/contention/retries.ts';
import { type Actor, actingFor } from '../../postgres/stores/actor.ts';
import { onQueue } from '../../postgres/stores/named-queue.ts';

export interface Matches {
  messageIds: string[];
  /** The queues that have messages in another database. */
  unsearched: string[];
  /** The queue and its dead-letter queues. */
  queueNames: string[];
}

/** `notice_erased` means that only the failure notice of a job was left under its ID. */
type Outcome = 'erased' | 'notice_erased' | 'not_found' | 'locked' | 'other_database';

/** Searches a queue, its dead letters and their archives in one snapshot, which cannot miss a message that moves. */
export async function searchEverywhere(
  queue: LocatedQueue,
  filter: ErasureFilter,
): Promise<Matches> {
  const { rows } = await queue.home.pools.requests.query(
    ...onQueue(
      queue,
      `select message_ids as "messageIds", unsearched, trunkline._dead_letter_chain(queue) as "queueNames"
      from trunkline._require_home_queue($1) as queue, trunkline._search_everywhere(queue, $2)`,
      [toFilterJson(filter)],
    ),
  );
  return rows[0];
}

/** Names the archives that these queues have in other databases, and the databases that cannot be asked. */
export async function describeOldArchives(
  databases: Databases,
  queue: LocatedQueue,
  queueNames: readonly string[],
): Promise<string[]> {
  const others = databases.all.filter((database) => database !== queue.home);
  const descriptions = others.map(async ({ name, statements }) => {
    try {
      const archives = await statements.run<{ queueName: string }>(
        `select queue_name as "queueName" from trunkline.archive_statistics
        where account_id = $1 and queue_name = any ($2::text[]) and message_count > 0`,
        [queue.accountId, queueNames],
      );
      return archives.map(({ queueName }) => `the archive of ${queueName} in the database ${name}`);
    } catch (error) {
      if (isUnavailable(error)) {
        return [`the database ${name}, which is unavailable`];
      }
      throw error;
    }
  });
  return (await Promise.all(descriptions)).flat();
}

/** Erases messages in one transaction, and then retries those that were locked. The outcomes are in no order. */
export async function eraseBatch(
  queue: LocatedQueue,
  messageIds: readonly string[],
  actor: Actor,
): Promise<Outcome[]> {
  const run = async (some: readonly string[]): Promise<Outcome[]> => {
    const text = `select outcome from trunkline._erase_messages(trunkline._require_home_queue($1), $2, 'notice_erased')`;
    const { rows } = await queue.home.pools.requests.query(
      ...actingFor(actor, ...onQueue(queue, text, [some])),
    );
    return rows.map(({ outcome }) => outcome);
  };
  // A large batch would use up the time for retries in its first run.
  const outcomes = await run(messageIds);
  const locked = messageIds.filter((_id, index) => outcomes[index] === 'locked');
  if (locked.length === 0) {
    return outcomes;
  }
  const retried = await retryWhileBusy<string, Outcome>(locked, {
    lock: contention.message,
    busy: 'locked',
    run,
  });
  return [...outcomes.filter((outcome) => outcome !== 'locked'), ...retried];
}
