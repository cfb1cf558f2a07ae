import { KeyAccessControl } from '../../../access/access-control.ts';
import { AccessKeys } from '../../../access/access-keys.ts';
import { SecretCipher } from '../../../access/secret-cipher.ts';
import { AuditLog } from '../../../api/http/audit-log.ts';
import { RequestContexts } from '../../../api/http/request-context.ts';
import type { Service } from '../../../api/operations/service.ts';
import { createSns } from '../../../api/sns/service.ts';
import type { Config, GivenConfig } from '../../../config/config.ts';
import { databasesOf, mapDatabases } from '../../../config/database-settings.ts';
import { endsWithin } from '../../../core/timers.ts';
import { createEngine, type Engine } from '../../../engine/engine.ts';
import { createQueueDatabase, type QueueDatabase } from '../../../engine/queue-database.ts';
import { Databases } from '../../../engine/routing/databases.ts';
import { Cluster } from '../../../postgres/connections/cluster.ts';
import { type OpenPools, openPools } from '../../../postgres/connections/pools.ts';
import { retryUntilUp } from '../../../postgres/connections/retry-until-up.ts';
import { responseLimitMs } from '../../../postgres/statements/response-timeout.ts';
import { typedDatabase } from '../../../postgres/statements/typed-database.ts';
import { AccessKeyStore } from '../../../postgres/stores/access-key-store.ts';
import { resolveConfig } from '../../../postgres/stores/resolve-config.ts';
import type { Outcomes } from '../../outcomes.ts';
import { DeadLetterShares } from '../statistics/dead-letter-shares.ts';
import type { Duration } from '../statistics/durations.ts';
import { type QueueStats, QueueStatsReader } from '../statistics/queue-stats.ts';
import { Availability } from './availability.ts';
import { Namesakes } from './namesakes.ts';

/** Connections that open when they are needed, and close after a minute without use. */
const poolSize = 2;

/**
 * What the console works with. It has connections of its own, because the admin port may be in a process without a
 * server, and because requests to queues must not wait for somebody who looks at them.
 */
export class ConsoleDatabase {
  readonly config: Config;
  readonly engine: Engine;
  readonly sns: Service;
  readonly accessControl: KeyAccessControl;
  readonly keys: AccessKeyStore;
  readonly contexts: RequestContexts;
  readonly deadLetterShares: DeadLetterShares;
  readonly namesakes: Namesakes;
  readonly availability = new Availability();
  readonly #pools: OpenPools[] = [];
  readonly #figures = new Map<QueueDatabase, QueueStatsReader>();
  readonly #closing = new AbortController();
  readonly #preparing: Promise<void>[] = [];
  #cluster: Cluster | undefined;

  private constructor(
    connectionString: string,
    config: Config,
    warn: (details: object, message: string) => void,
  ) {
    const all = mapDatabases(databasesOf(config, connectionString), (settings) => {
      const pools = openPools({
        connectionString: settings.url,
        name: 'trunkline console',
        poolSize,
        statementTimeoutMs: config.statementTimeoutMs,
        // The server's own connections show an outage, and it logs that.
        onIdleError() {},
      });
      this.#pools.push(pools);
      if ((config.databases?.length ?? 1) > 1) {
        this.availability.watch(settings.name, pools);
      }
      // Long polls are rare here, and not worth a third connection.
      const polling = pools.requests;
      return createQueueDatabase(settings, { ...pools, polling }, { ...config, warn });
    });
    const [main] = all;
    this.config = config;
    const databases = new Databases(all, (name) => this.availability.noteMissing(name));
    this.engine = createEngine(databases, config);
    this.sns = createSns(this.engine, config);
    this.deadLetterShares = new DeadLetterShares(this.engine.databases);
    this.namesakes = new Namesakes(databases);
    this.keys = new AccessKeyStore(main.statements, typedDatabase(main.pools.requests));
    this.contexts = new RequestContexts(this.engine, new AuditLog());
    const { encryptionKeys, ...access } = config.access;
    const keys = new AccessKeys(
      this.keys,
      encryptionKeys && new SecretCipher(encryptionKeys),
      warn,
    );
    this.accessControl = new KeyAccessControl(
      {
        ...config,
        ...access,
        isOpenWithoutKeys: access.isOpenWithoutKeys && config.admin?.isOpenWithoutKeys !== false,
      },
      keys,
    );
  }

  static async open(
    connectionString: string,
    given: GivenConfig,
    warn: (details: object, message: string) => void,
  ): Promise<ConsoleDatabase> {
    const cluster = await Cluster.open(given, connectionString);
    const config = await resolveConfig(
      { ...given, databases: cluster?.databases ?? given.databases },
      connectionString,
    );
    const opened = new ConsoleDatabase(connectionString, config, warn);
    opened.#cluster = cluster;
    await opened.#prepare();
    return opened;
  }

  /** Whether the nodes of a cluster have changed. Requests ask, because a mounted console runs nothing by itself. */
  async isOutdated(): Promise<boolean> {
    if (this.#cluster !== undefined && !this.availability.isDown(this.engine.databases.main.name)) {
      await endsWithin(this.#cluster.refresh(), responseLimitMs);
    }
    return (this.#cluster?.databases ?? this.config.databases) !== this.config.databases;
  }

  /** Returns figures of queues of all databases, as {@link QueueStatsReader.list} does. */
  async listFigures(accountId: string, search: string): Promise<QueueStats[]> {
    const lists = await this.engine.databases.queryAll((database) =>
      this.figuresOf(database).list(accountId, search),
    );
    return lists.flat();
  }

  /** Returns the last hour of queues of one account. */
  readLastHours(queues: readonly QueueStats[]): Promise<Map<QueueStats, number[]>> {
    return this.#readInHomes(queues, (reader, some) => reader.lastHours(some));
  }

  readLastHourOutcomes(queues: readonly QueueStats[]): Promise<Map<QueueStats, Outcomes>> {
    return this.#readInHomes(queues, (reader, some) => reader.lastHourOutcomes(some));
  }

  readLastHourDurations(queues: readonly QueueStats[]): Promise<Map<QueueStats, Duration>> {
    return this.#readInHomes(queues, (reader, some) => reader.lastHourDurations(some));
  }

  async #readInHomes<Value>(
    queues: readonly QueueStats[],
    read: (reader: QueueStatsReader, some: QueueStats[]) => Promise<[QueueStats, Value][]>,
  ): Promise<Map<QueueStats, Value>> {
    const lists = await this.engine.databases.queryAll((database) =>
      read(
        this.figuresOf(database),
        queues.filter((queue) => (queue.database ?? database.name) === database.name),
      ),
    );
    return new Map(lists.flat());
  }

  figuresOf(database: QueueDatabase): QueueStatsReader {
    return this.#figures.getOrInsertComputed(database, ({ statements, name }) => {
      const isOnly = this.engine.databases.all.length === 1;
      return new QueueStatsReader(statements, isOnly ? null : name);
    });
  }

  /** Answers waiting polls empty, finishes the active requests, and closes the connections. */
  async close(): Promise<void> {
    this.#closing.abort();
    for (const { polls } of this.engine.databases.all) {
      polls.close();
    }
    await this.engine.activeRequests.finish();
    await Promise.all([...this.#preparing, this.#cluster?.close()]);
    await Promise.all(this.#pools.map((pools) => pools.end()));
  }

  async #prepare(): Promise<void> {
    const [main, ...others] = this.#pools;
    await main?.prepare();
    const tries = await Promise.all(
      others.map((pools) => retryUntilUp(() => pools.prepare(), this.#closing.signal)),
    );
    this.#preparing.push(...tries.map(({ ended }) => ended));
  }
}
