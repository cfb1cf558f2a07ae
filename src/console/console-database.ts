import { KeyAccessControl } from '../access/access-control.ts';
import { AccessKeys } from '../access/access-keys.ts';
import { SecretCipher } from '../access/secret-cipher.ts';
import type { Config, GivenConfig } from '../config.ts';
import { databasesOf, mapDatabases } from '../databases/database-settings.ts';
import { Databases } from '../databases/databases.ts';
import { createQueueDatabase, type QueueDatabase } from '../databases/queue-database.ts';
import { AccessKeyStore } from '../db/access-key-store.ts';
import { type OpenPools, openPools } from '../db/database.ts';
import { typedDatabase } from '../db/typed-database.ts';
import { whenUp } from '../db/when-up.ts';
import { AuditLog } from '../http/audit-log.ts';
import { RequestContexts } from '../http/request-context.ts';
import type { Services } from '../operations/operation.ts';
import { resolveConfig } from '../resolve-config.ts';
import { createServices } from '../services.ts';
import { QueueFigureReader, type QueueFigures } from './queue-figures.ts';

/** Connections that open when they are needed, and close after ten seconds without use. */
const poolSize = 2;

/**
 * What the console works with. It has connections of its own, because the admin port may be in a process without a
 * server, and because requests to queues must not wait for somebody who looks at them.
 */
export class ConsoleDatabase {
  readonly config: Config;
  readonly services: Services;
  readonly accessControl: KeyAccessControl;
  readonly keys: AccessKeyStore;
  readonly contexts: RequestContexts;
  readonly #pools: OpenPools[] = [];
  readonly #figures = new Map<QueueDatabase, QueueFigureReader>();
  readonly #closing = new AbortController();
  readonly #preparing: Promise<void>[] = [];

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
        onIdleError: (error) => warn({ err: error }, 'An idle database connection broke.'),
      });
      this.#pools.push(pools);
      return createQueueDatabase(settings, pools, { ...config, warn });
    });
    const [main] = all;
    this.config = config;
    this.services = createServices(new Databases(all), config);
    this.keys = new AccessKeyStore(main.statements, typedDatabase(main.pools.requests));
    this.contexts = new RequestContexts(this.services, new AuditLog());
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
        isOpenWithoutKeys: access.isOpenWithoutKeys && config.admin?.isOpenWithoutKeys === true,
      },
      keys,
    );
  }

  static async open(
    connectionString: string,
    given: GivenConfig,
    warn: (details: object, message: string) => void,
  ): Promise<ConsoleDatabase> {
    const config = await resolveConfig(given, connectionString);
    const opened = new ConsoleDatabase(connectionString, config, warn);
    await opened.#prepare();
    return opened;
  }

  /** Returns figures of queues of all databases, as {@link QueueFigureReader.list} does. */
  async listFigures(accountId: string, search: string, limit: number): Promise<QueueFigures[]> {
    const lists = await this.services.databases.askAll((database) =>
      this.figuresOf(database).list(accountId, search, limit),
    );
    const [only = [], ...others] = lists;
    return others.length === 0
      ? only
      : lists
          .flat()
          .sort((a, b) => countMessages(b) - countMessages(a))
          .slice(0, limit);
  }

  figuresOf(database: QueueDatabase): QueueFigureReader {
    let reader = this.#figures.get(database);
    if (reader === undefined) {
      const isOnly = this.services.databases.all.length === 1;
      reader = new QueueFigureReader(database.statements, isOnly ? null : database.name);
      this.#figures.set(database, reader);
    }
    return reader;
  }

  /** Answers waiting polls empty, finishes the active requests, and closes the connections. */
  async close(): Promise<void> {
    this.#closing.abort();
    for (const { polls } of this.services.databases.all) {
      polls.close();
    }
    await this.services.activeRequests.finish();
    await Promise.all(this.#preparing);
    await Promise.all(this.#pools.map((pools) => pools.end()));
  }

  async #prepare(): Promise<void> {
    const [main, ...others] = this.#pools;
    await main?.prepare();
    const tries = await Promise.all(
      others.map((pools) => whenUp(() => pools.prepare(), this.#closing.signal)),
    );
    this.#preparing.push(...tries.map(({ ended }) => ended));
  }
}

function countMessages({ visible, inFlight, delayed }: QueueFigures): number {
  return visible + inFlight + delayed;
}
