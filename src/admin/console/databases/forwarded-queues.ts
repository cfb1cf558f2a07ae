import type { Resource } from '../../../access/access.ts';
import type { Databases } from '../../../engine/routing/databases.ts';
import { keyOf } from '../../../engine/routing/places.ts';
import type { QueueAddress } from '../../../sqs/queue-address.ts';

type Row = Omit<Resource, 'policy'> & { policy: string | null };

const readRoutes = `select forwards_to as home, array_agg(distinct name) as names
  from trunkline.queues
  where forwards_to is not null
  group by forwards_to`;

const readQueues = `select account_id as "accountId", name, policy, tags
  from trunkline.queues
  where name = any ($1) and forwards_to is null`;

/**
 * Remembers the policies and tags of the queues that another database forwards to. While such a queue's home is down,
 * they decide which access keys may view its schedules.
 */
export class ForwardedQueues {
  readonly #databases: Databases;
  readonly #byHome = new Map<string, Map<string, Resource>>();
  #refreshing: Promise<void> | undefined;

  constructor(databases: Databases) {
    this.#databases = databases;
  }

  /** Returns a queue as it was when its home last responded. */
  recall(address: QueueAddress): Resource | undefined {
    const key = keyOf(address);
    return this.#byHome
      .values()
      .find((queues) => queues.has(key))
      ?.get(key);
  }

  /** Keeps what it knows of a database that is down. */
  refresh(): Promise<void> {
    this.#refreshing ??= this.#read().finally(() => {
      this.#refreshing = undefined;
    });
    return this.#refreshing;
  }

  async #read(): Promise<void> {
    const routes = await this.#databases.queryAll(({ statements }) =>
      statements.run<{ home: string; names: string[] }>(readRoutes, []),
    );
    await Promise.allSettled(
      this.#databases.all.map(async ({ name: database, statements }) => {
        const names = routes
          .flat()
          .flatMap((route) => (route.home === database ? route.names : []));
        const rows = names.length > 0 ? await statements.run<Row>(readQueues, [names]) : [];
        this.#byHome.set(
          database,
          new Map(rows.map((row) => [keyOf(row), { ...row, policy: row.policy ?? undefined }])),
        );
      }),
    );
  }
}
