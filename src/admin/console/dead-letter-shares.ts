import { LRUCache } from 'lru-cache';
import type { Databases } from '../../engine/routing/databases.ts';
import type { QueueAddress } from '../../sqs/queue-address.ts';
import { countDeadLetters, type DeadLetterQueue } from '../dead-letter-counter.ts';
import type { QueueStats } from './queue-stats.ts';

/** A source queue's part of its dead-letter queue. */
export interface DeadLetterShare {
  waiting: number;
  queue: { messageCount: number; retentionSeconds: number; isShared: boolean };
}

/** Requests within this time share one query. */
const sharedForMs = 1_500;

/** Finds each queue's own dead letters, in whichever database its dead-letter queue lives. */
export class DeadLetterShares {
  readonly #databases: Databases;
  readonly #targets = new LRUCache<string, Map<string, DeadLetterQueue>, QueueAddress[]>({
    max: 100,
    ttl: sharedForMs,
    fetchMethod: (_key, _stale, { context }) => this.#read(context),
  });
  readonly #names = new LRUCache<string, Set<string>>({
    max: 100,
    ttl: sharedForMs,
    fetchMethod: (accountId) => this.#readNames(accountId),
  });

  constructor(databases: Databases) {
    this.#databases = databases;
  }

  /** Returns shares by the name of the source queue. Omits those whose dead-letter queue is missing or unreachable. */
  async of(
    accountId: string,
    queues: readonly QueueStats[],
  ): Promise<Map<string, DeadLetterShare>> {
    const names = [...new Set(queues.flatMap((queue) => queue.deadLetterQueue?.name ?? []))].sort();
    const context = names.map((name) => ({ accountId, name }));
    const targets = await this.#targets.fetch(`${accountId}/${names}`, { context });
    const shares = new Map<string, DeadLetterShare>();
    for (const { name, deadLetterQueue } of queues) {
      const target = deadLetterQueue && targets?.get(deadLetterQueue.name);
      const share = target && shareOf(name, target);
      if (share) {
        shares.set(name, share);
      }
    }
    return shares;
  }

  /** Returns the names that the redrive policies of an account's queues point to. */
  async targetNames(accountId: string): Promise<ReadonlySet<string>> {
    return (await this.#names.fetch(accountId)) ?? new Set();
  }

  async #readNames(accountId: string): Promise<Set<string>> {
    const results = await this.#databases.queryAll(({ statements }) =>
      statements.run<{ name: string }>(
        `select distinct split_part(dead_letter_target_arn, ':', 6) as name
        from trunkline.queues
        where account_id = $1 and dead_letter_target_arn is not null and forwards_to is null`,
        [accountId],
      ),
    );
    return new Set(results.flat().map(({ name }) => name));
  }

  async #read(addresses: QueueAddress[]): Promise<Map<string, DeadLetterQueue>> {
    const results = await this.#databases.queryAll(({ statements }) =>
      countDeadLetters(statements, addresses),
    );
    const targets = new Map<string, DeadLetterQueue>();
    for (const target of results.flat()) {
      const known = targets.get(target.name);
      targets.set(target.name, {
        ...target,
        sourceCount: target.sourceCount + (known?.sourceCount ?? 0),
        contents: known?.contents ?? target.contents,
      });
    }
    return targets;
  }
}

function shareOf(
  source: string,
  { sourceCount, contents }: DeadLetterQueue,
): DeadLetterShare | undefined {
  if (contents === undefined) {
    return undefined;
  }
  const { size, retentionSeconds, bySource } = contents;
  // A former source may have left messages behind.
  const others = bySource.size - Number(bySource.has(source));
  const isShared = sourceCount > 1 || others > 0;
  return {
    waiting: isShared ? (bySource.get(source) ?? 0) : size,
    queue: { messageCount: size, retentionSeconds, isShared },
  };
}
