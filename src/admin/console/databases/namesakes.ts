import { LRUCache } from 'lru-cache';
import type { Resource } from '../../../access/access.ts';
import type { LocatedQueue, QueueDatabase } from '../../../engine/queue-database.ts';
import { Databases } from '../../../engine/routing/databases.ts';
import { keyOf } from '../../../engine/routing/places.ts';
import { isPossible, type QueueAddress } from '../../../sqs/queue-address.ts';
import { listJobDeadLetterQueues } from '../../job-dead-letter-queues.ts';
import { type DeadLetterShare, DeadLetterShares } from '../statistics/dead-letter-shares.ts';
import type { QueueStats } from '../statistics/queue-stats.ts';

/** Requests within this time share one query. */
const sharedForMs = 1_500;

/** SQS would reach the first queue of the name, so only what the console's own routes do is possible. */
const namesakeActions = new Set([
  'ChangeMessageVisibility',
  'DeleteMessage',
  'ListQueueTags',
  'ReceiveMessage',
]);

/** Returns the name under which the console knows a queue of a database. */
export type NameOf = (database: string | null, name: string) => string;

/** No queue's own name contains this sign. */
export function splitName(name: string): [name: string, database?: string] {
  const at = name.indexOf('@');
  return at < 0 ? [name] : [name.slice(0, at), name.slice(at + 1)];
}

export function keepPossible(name: string, actions: string[]): string[] {
  return splitName(name).length === 1 ? actions : actions.filter((one) => namesakeActions.has(one));
}

/**
 * A *namesake* is a dead-letter queue of jobs whose name is also in use in an earlier database. The console knows it by
 * a name like `failed-jobs@shop`.
 */
export class Namesakes {
  readonly #databases: Databases;
  readonly #shares = new Map<QueueDatabase, DeadLetterShares>();
  readonly #found = new LRUCache<'all', Set<string>>({
    max: 1,
    ttl: sharedForMs,
    fetchMethod: () => this.#read(),
  });

  constructor(databases: Databases) {
    this.#databases = databases;
  }

  async namesIn(accountId: string): Promise<NameOf> {
    // A cluster's directory keeps names unique.
    if (this.#databases.all.length === 1 || this.#databases.isCluster) {
      return (_database, name) => name;
    }
    const found = await this.#found.forceFetch('all');
    return (database, name) =>
      found.has(keyOf({ accountId, name: `${name}@${database}` })) ? `${name}@${database}` : name;
  }

  /** Finds a queue by its own name, or by that of a namesake. */
  async findQueue({ accountId, name: given }: QueueAddress): Promise<LocatedQueue | undefined> {
    const [name, database] = splitName(given);
    if (!isPossible({ accountId, name })) {
      return undefined;
    }
    if (database === undefined) {
      return await this.#databases.findQueue({ accountId, name });
    }
    const home = this.#databases.get(database);
    const queue = await home?.store.findQueue({ accountId, name });
    return home && queue && Object.assign(queue, { home, findOldPlace: undefined });
  }

  /** Like {@link DeadLetterShares.of}, but only for the queues whose dead-letter queue is a namesake. */
  async findShares(
    accountId: string,
    queues: readonly QueueStats[],
    mayView: (deadLetterQueue: Resource) => boolean,
  ): Promise<[string, DeadLetterShare][]> {
    const nameOf = await this.namesIn(accountId);
    const sources = Map.groupBy(
      queues.filter(
        ({ database, deadLetterQueue: target }) =>
          target !== undefined && nameOf(database, target.name) !== target.name,
      ),
      ({ database }) => database,
    );
    const lists = await this.#databases.queryAll(async (database) => {
      const own = sources.get(database.name);
      return own ? [...(await this.#sharesIn(database).of(accountId, own, mayView))] : [];
    });
    return lists.flat();
  }

  #sharesIn(database: QueueDatabase): DeadLetterShares {
    return this.#shares.getOrInsertComputed(
      database,
      () => new DeadLetterShares(new Databases([database])),
    );
  }

  /** An earlier database that is down may have any name. */
  async #read(): Promise<Set<string>> {
    const { all } = this.#databases;
    const lists = await this.#databases.queryAll(async ({ name: database, statements }) =>
      (await listJobDeadLetterQueues(statements)).map((queue) => ({ ...queue, database })),
    );
    const found = new Set<string>();
    for (const { database, ...queue } of lists.flat()) {
      const index = all.findIndex(({ name }) => name === database);
      const isFree = await Promise.all(
        all.slice(0, index).map(({ store }) =>
          store.findQueue(queue).then(
            (other) => other === undefined,
            () => false,
          ),
        ),
      );
      if (isFree.includes(false)) {
        found.add(keyOf({ ...queue, name: `${queue.name}@${database}` }));
      }
    }
    return found;
  }
}
