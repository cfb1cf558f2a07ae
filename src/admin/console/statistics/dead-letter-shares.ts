import { LRUCache } from 'lru-cache';
import type { Resource } from '../../../access/access.ts';
import type { QueueDatabase } from '../../../engine/queue-database.ts';
import type { Databases } from '../../../engine/routing/databases.ts';
import type { QueueAddress } from '../../../sqs/queue-address.ts';
import {
  countDeadLetters,
  type DeadLetterQueue,
  deadLetterHolders,
} from '../../dead-letter-counter.ts';
import { forEachInSlices } from '../slices.ts';
import type { QueueStats } from './queue-stats.ts';

/** A source queue's part of its dead-letter queue, and of those that it had before. */
export interface DeadLetterShare {
  /** Includes those in `former`. */
  waiting: number;
  /** The present dead-letter queue, if there is one that the caller may see. */
  queue: { messageCount: number; retentionSeconds: number; isShared: boolean } | undefined;
  /** Absent if no former dead-letter queue has any. */
  former?: { holder: Resource; waiting: number; messageCount: number }[];
}

/** The dead-letter queues of an account. */
interface Holders {
  /** Those that a redrive policy names, and those that still have dead letters. */
  names: Set<string>;
  bySource: Map<string, Resource[]>;
}

const holdersStatement = `select
    queue.name, queue.policy, queue.tags,
    array(select json_object_keys(trunkline._dead_letters_by_source(queue.id))) as sources
  from ${deadLetterHolders}`;

type HolderRow = Pick<Resource, 'name' | 'tags'> & { policy: string | null; sources: string[] };

type CacheEntry = { ttl?: number };

/** Requests within this time share one query. */
const sharedForMs = 1_500;

/** Finds each queue's own dead letters, in whichever database its dead-letter queue lives. */
export class DeadLetterShares {
  readonly #databases: Databases;
  readonly #targets = new LRUCache<string, Map<string, DeadLetterQueue>, QueueAddress[]>({
    max: 100,
    ttl: sharedForMs,
    fetchMethod: (_key, _stale, { context, options }) => this.#read(context, options),
  });
  readonly #holders = new LRUCache<string, Holders>({
    max: 100,
    ttl: sharedForMs,
    fetchMethod: (accountId, _stale, { options }) => this.#readHolders(accountId, options),
  });

  constructor(databases: Databases) {
    this.#databases = databases;
  }

  /**
   * Returns shares by the name of the source queue. Dead-letter queues that are missing or unreachable are left out.
   *
   * @param mayView leaves out the dead-letter queues that the caller may not see
   */
  async of(
    accountId: string,
    queues: readonly QueueStats[],
    mayView: (deadLetterQueue: Resource) => boolean = () => true,
  ): Promise<Map<string, DeadLetterShare>> {
    const { bySource } = await this.#holders.forceFetch(accountId);
    const sources: { name: string; current: Resource[]; former: Resource[] }[] = [];
    await forEachInSlices(queues, ({ name, deadLetterQueue }) => {
      const former = bySource.get(name)?.filter((one) => one.name !== deadLetterQueue?.name) ?? [];
      const current = deadLetterQueue ? [deadLetterQueue] : [];
      sources.push({ name, current: current.filter(mayView), former: former.filter(mayView) });
    });
    const holders = sources.flatMap(({ current, former }) => [...current, ...former]);
    const names = [...new Set(holders.map(({ name }) => name))].sort();
    const context = names.map((name) => ({ accountId, name }));
    const targets = await this.#targets.forceFetch(`${accountId}/${names}`, { context });
    const shares = new Map<string, DeadLetterShare>();
    for (const source of sources) {
      const target = source.current[0] && targets.get(source.current[0].name);
      const share = target && shareOf(source.name, target);
      const former = source.former.flatMap((holder) => {
        const contents = targets.get(holder.name)?.contents;
        const waiting = contents?.bySource.get(source.name);
        return contents && waiting ? { holder, waiting, messageCount: contents.size } : [];
      });
      if (former.length > 0) {
        const waiting = former.reduce((sum, one) => sum + one.waiting, share?.waiting ?? 0);
        shares.set(source.name, { waiting, queue: share?.queue, former });
      } else if (share) {
        shares.set(source.name, share);
      }
    }
    return shares;
  }

  /** Returns the names of an account's dead-letter queues, including former ones that still have dead letters. */
  async targetNames(accountId: string): Promise<ReadonlySet<string>> {
    return (await this.#holders.forceFetch(accountId)).names;
  }

  /** A later request would not know that a result lacks a database, so such a result is not kept. */
  async #queryAll<Answer>(
    entry: CacheEntry,
    ask: (database: QueueDatabase) => Promise<Answer>,
  ): Promise<Answer[]> {
    const answers = await this.#databases.queryAll(ask);
    if (answers.length < this.#databases.all.length) {
      entry.ttl = 1;
    }
    return answers;
  }

  async #readHolders(accountId: string, entry: CacheEntry): Promise<Holders> {
    const results = await this.#queryAll(entry, async ({ statements }) => ({
      named: await statements.run<{ name: string }>(
        `select distinct split_part(dead_letter_target_arn, ':', 6) as name
        from trunkline.queues
        where account_id = $1 and split_part(dead_letter_target_arn, ':', 6) <> name and forwards_to is null`,
        [accountId],
      ),
      holding: await statements.run<HolderRow>(holdersStatement, [accountId]),
    }));
    const names = new Set(results.flatMap(({ named }) => named.map(({ name }) => name)));
    const bySource = new Map<string, Resource[]>();
    for (const { name, policy, tags, sources } of results.flatMap(({ holding }) => holding)) {
      const holder = { accountId, name, policy: policy ?? undefined, tags };
      for (const source of sources) {
        names.add(name);
        bySource.getOrInsert(source, []).push(holder);
      }
    }
    return { names, bySource };
  }

  async #read(addresses: QueueAddress[], entry: CacheEntry): Promise<Map<string, DeadLetterQueue>> {
    const results = await this.#queryAll(entry, ({ statements }) =>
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
  { name, sourceCount, contents }: DeadLetterQueue,
): DeadLetterShare | undefined {
  if (contents === undefined) {
    return undefined;
  }
  const { size, retentionSeconds, bySource } = contents;
  // A former source may have left messages behind.
  const others = bySource.size - Number(bySource.has(source));
  // A queue that names itself also has messages that have not failed.
  const isShared = sourceCount > 1 || others > 0 || name === source;
  return {
    waiting: isShared ? (bySource.get(source) ?? 0) : size,
    queue: { messageCount: size, retentionSeconds, isShared },
  };
}
