import { LRUCache } from 'lru-cache';
import { isQueueGone } from '../postgres/statements/sqlstate.ts';
import type { QueueStore } from '../postgres/stores/queue-store.ts';
import { queueDoesNotExist, SqsError } from '../sqs/errors.ts';
import { addressFromUrl, isPossible, type QueueAddress } from '../sqs/queue-address.ts';
import type { LocatedQueue } from './queue-database.ts';
import type { Databases } from './routing/databases.ts';
import { keyOf } from './routing/places.ts';

/**
 * How long a queue is used after it was looked up. This limits for how long settings that another server changed go
 * unnoticed here. Statements check the ID themselves, and raise TQ001 when it is gone or belongs to another queue.
 */
const freshForMs = 1_000;

/** Together with the limits of their lengths, this keeps made-up queue names and URLs from filling the memory. */
const maxCached = 20_000;

/** The lookup finds a queue that its database rejects, as it may in the middle of a move. */
class QueueInTransit extends SqsError {
  constructor({ name }: QueueAddress) {
    super('ServiceUnavailable', `The queue ${name} is being changed or moved. Try again.`);
  }
}

interface CachedQueue {
  queue: LocatedQueue;
  /** When the lookup began, by performance.now(). */
  soughtAtMs: number;
}

/** Finds queues by address, and keeps them for a moment. */
export class QueueCache {
  readonly #databases: Pick<Databases, 'findQueue'>;
  readonly #region: string;
  readonly #queues = new LRUCache<string, CachedQueue>({
    max: maxCached,
    ttl: freshForMs,
    noDeleteOnStaleGet: true,
  });
  /** By queue URL, since parsing a URL takes longer than anything else that a request does with it. */
  readonly #addresses = new LRUCache<string, QueueAddress>({ max: maxCached });

  constructor(databases: Pick<Databases, 'findQueue'>, region: string) {
    this.#databases = databases;
    this.#region = region;
  }

  /**
   * @param accountId of the caller, whose queues are named without an account
   * @throws {SqsError} InvalidAddress
   */
  addressFromUrl(url: string, accountId: string): QueueAddress | undefined {
    const known = this.#addresses.get(url);
    if (known !== undefined) {
      return known;
    }
    const address = addressFromUrl(url, { accountId, region: this.#region });
    // Another caller may mean another queue by a URL without an account.
    if (
      address !== undefined &&
      isPossible(address) &&
      url.endsWith(`/${address.accountId}/${address.name}`)
    ) {
      this.#addresses.set(url, address);
    }
    return address;
  }

  /** Returns a queue as it was when it was looked up last, which may be long ago. */
  findKnown(address: QueueAddress | undefined): LocatedQueue | undefined {
    const cached = address && this.#queues.get(keyOf(address), { allowStale: true });
    if (cached !== undefined && predatesLoss(cached)) {
      // Idle polls could otherwise watch the wrong ID forever. Their due checks report an outage.
      this.#find(cached.queue).catch(() => {});
    }
    return cached?.queue;
  }

  /**
   * Runs work on a queue. When the queue was purged, deleted or moved since it was looked up, looks it up again and
   * runs the work once more. Nothing has happened then, because each statement begins by checking the queue.
   * Only a lookup can tell that the queue does not exist: a database also rejects one that has moved away.
   *
   * @throws {SqsError} QueueDoesNotExist, ServiceUnavailable
   */
  async withQueue<Result>(
    address: QueueAddress | undefined,
    work: (queue: LocatedQueue) => Promise<Result>,
  ): Promise<Result> {
    if (address === undefined) {
      throw queueDoesNotExist();
    }
    const cached = this.#queues.get(keyOf(address));
    let queue = cached && !predatesLoss(cached) ? cached.queue : await this.#find(address);
    let failed: LocatedQueue | undefined;
    for (;;) {
      try {
        return await work(queue);
      } catch (error) {
        // If calls are nested, the inner one cannot tell that it is this queue that has changed.
        if (!isQueueGone(error) && !(error instanceof QueueInTransit)) {
          throw error;
        }
      }
      const current = await this.#find(address);
      // A poll may outlive several queues of the name, so only attempts without any change are limited.
      if (failed !== undefined && isUnchanged(failed, queue) && isUnchanged(queue, current)) {
        throw new QueueInTransit(address);
      }
      [failed, queue] = [queue, current];
    }
  }

  /** Changes a queue in its database, and forgets what the cache has of it. */
  async change(queue: LocatedQueue, work: (store: QueueStore) => Promise<void>): Promise<void> {
    await work(queue.home.store);
    this.#invalidate(queue);
    queue.home.wakePolls(queue.id);
  }

  /** For a caller that has changed the tables behind the server's back. */
  clear(): void {
    this.#queues.clear();
  }

  #invalidate(address: QueueAddress): void {
    this.#queues.delete(keyOf(address));
  }

  async #find(address: QueueAddress): Promise<LocatedQueue> {
    const soughtAtMs = performance.now();
    const queue = isPossible(address) ? await this.#databases.findQueue(address) : undefined;
    if (queue === undefined) {
      this.#invalidate(address);
      throw queueDoesNotExist();
    }
    this.#queues.set(keyOf(address), { queue, soughtAtMs });
    return queue;
  }
}

/** The connection that replaces a lost one may lead to another database, such as a restored backup. */
function predatesLoss({ queue, soughtAtMs }: CachedQueue): boolean {
  return soughtAtMs < queue.home.lastLossAtMs();
}

function isUnchanged(before: LocatedQueue, after: LocatedQueue): boolean {
  return before.home === after.home && before.id === after.id && before.version === after.version;
}
