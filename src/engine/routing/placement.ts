import { LRUCache } from 'lru-cache';
import { compilePattern } from '../../access/policy/pattern.ts';
import { withResponseTimeout } from '../../postgres/statements/response-timeout.ts';
import { invalidParameter } from '../../sqs/errors.ts';
import { hasTooMuchStructure } from '../../sqs/json-structure.ts';
import { addressFromArn, type QueueAddress } from '../../sqs/queue-address.ts';
import type { QueueDatabase } from '../queue-database.ts';
import type { DatabaseSet } from './database-set.ts';

/** What a client wants a new queue to be. */
export interface NewQueue {
  attributes: Record<string, string>;
  tags: Record<string, string>;
}

type FindHome = (address: QueueAddress) => Promise<QueueDatabase | undefined>;

const databaseTag = 'trunkline:database';

/**
 * How long a number of queues is used before they are counted again. Meanwhile this server adds those that it creates,
 * and no request waits for the next number, since to count takes the longer the more queues there are.
 */
const countedForMs = 10_000;

/** Chooses the databases of new queues. docs/operations/several-databases.md has the rules. */
export class Placement {
  readonly #databases: DatabaseSet;
  readonly #findHome: FindHome;
  readonly #counts = new LRUCache<string, { queues: number }>({
    max: 1_000,
    ttl: countedForMs,
    allowStale: true,
    fetchMethod: async (name) => {
      const store = this.#databases.get(name)?.store;
      return store && { queues: await withResponseTimeout(store.countQueues()) };
    },
  });

  constructor(databases: DatabaseSet, findHome: FindHome) {
    this.#databases = databases;
    this.#findHome = findHome;
  }

  /** @throws {SqsError} InvalidParameterValue for the name of a database that does not exist */
  async choose({ name }: QueueAddress, { attributes, tags }: NewQueue): Promise<QueueDatabase> {
    const target = deadLetterTarget(attributes['RedrivePolicy']);
    const ofDeadLetters = target && (await this.#findHome(target));
    if (ofDeadLetters !== undefined) {
      return ofDeadLetters;
    }
    const wanted = tags[databaseTag];
    if (wanted !== undefined) {
      const named = this.#databases.get(wanted);
      if (named === undefined) {
        const names = this.#databases.all.map((database) => database.name).join(', ');
        throw invalidParameter(wanted, databaseTag, `The databases are ${names}.`);
      }
      return named;
    }
    return (
      this.#databases.all.find(({ queuePatterns }) =>
        queuePatterns.some((pattern) => compilePattern(pattern)(name)),
      ) ?? (await this.#findLeastFull())
    );
  }

  /** Returns the database with the fewest queues. One that is down gets none. */
  async #findLeastFull(): Promise<QueueDatabase> {
    const open = this.#databases.all.filter(({ takesNewQueues }) => takesNewQueues);
    const counted = await this.#databases.queryAll(async (database) => {
      // A number that is known does not tell whether the database is up.
      await withResponseTimeout(database.statements.run('select', []));
      return { database, count: await this.#counts.fetch(database.name) };
    }, open);
    const [first, ...others] = counted;
    if (first === undefined) {
      return this.#databases.main;
    }
    const { database, count } = others.reduce(
      (least, other) => ((other.count?.queues ?? 0) < (least.count?.queues ?? 0) ? other : least),
      first,
    );
    if (count !== undefined) {
      count.queues += 1;
    }
    return database;
  }
}

/** Returns undefined for a policy that names no queue. The database refuses what is wrong. */
export function deadLetterTarget(redrivePolicy = ''): QueueAddress | undefined {
  if (hasTooMuchStructure(redrivePolicy)) {
    return undefined;
  }
  try {
    return addressFromArn(String(JSON.parse(redrivePolicy)?.deadLetterTargetArn));
  } catch {
    return undefined;
  }
}
