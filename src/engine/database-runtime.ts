import { parseConnectionString } from '../config/connection-string.ts';
import type { DatabaseSettings } from '../config/database-settings.ts';
import { DedicatedFeed } from '../core/watcher/commit-feed.ts';
import { type CommitListener, CommitWatcher } from '../core/watcher/commit-watcher.ts';
import { watcherOf } from '../core/watcher/watcher-of.ts';
import { openWatcherPool, type Pools } from '../postgres/connections/pools.ts';
import { StatementRunner } from '../postgres/statements/statement.ts';
import { catchUpSequences, sequencesNotice } from '../postgres/stores/sequences.ts';
import type { QueueAddress } from '../sqs/queue-address.ts';
import { CommitHorizonLag } from './maintenance/commit-horizon-lag.ts';
import { forwardMessagesService, queuesToForward } from './maintenance/forward-messages.ts';
import { type BackgroundService, Maintenance } from './maintenance/maintenance.ts';
import { moveMessagesService } from './maintenance/move-messages.ts';
import { readTasks, recordRunsService, type Task, taskService } from './maintenance/services.ts';
import { WorkProbe } from './maintenance/work-probe.ts';
import { WatcherWarnings } from './polling/watcher-warnings.ts';
import {
  createQueueDatabase,
  type QueueDatabase,
  type QueueDatabaseOptions,
} from './queue-database.ts';
import type { Databases } from './routing/databases.ts';

export interface DatabaseRuntimeOptions extends QueueDatabaseOptions {
  /** For the commit watcher. If undefined, it connects with the settings of the polling pool. */
  directUrl: string | undefined;
  /** The name of the setting that directUrl comes from, for warnings. */
  directUrlSetting: string;
}

/** The queues of a migrated database, and what runs for them in the background. */
export class DatabaseRuntime {
  readonly database: QueueDatabase;
  readonly #stopWatching: () => Promise<void>;
  readonly #commitHorizonLag: CommitHorizonLag;
  readonly #maintenance: Maintenance;
  readonly #maintenanceStatements: StatementRunner;
  readonly #options: DatabaseRuntimeOptions;
  #forwarding: BackgroundService[] = [];
  #route: ((queue: QueueAddress) => Promise<boolean>) | undefined;

  /** @param pools to be ended after the runtime is closed, by whoever opened them */
  constructor(
    settings: Omit<DatabaseSettings, 'url' | 'directUrl'>,
    pools: Pools,
    options: DatabaseRuntimeOptions,
  ) {
    const { warn, warnOfFailure = warn, directUrl } = options;
    if (directUrl !== undefined) {
      // The watcher connects on demand, but a malformed string should fail at startup.
      parseConnectionString(directUrl);
    }
    const database = createQueueDatabase(settings, pools, options, () => watcher.watch(listener));
    const watcher =
      directUrl === undefined
        ? watcherOf(pools.polling, pools.polling)
        : new CommitWatcher(new DedicatedFeed(() => openWatcherPool(directUrl)));
    const watcherWarnings = new WatcherWarnings(pools.polling, options.directUrlSetting, warn);
    const listener: CommitListener = {
      isWaiting: () => !database.polls.isEmpty,
      isInterestedIn: ({ id }) => database.polls.isPolled(id),
      onCommit: ({ id }, mayRepeat) => database.polls.onCommit(id, mayRepeat),
      onDown: (error) => void watcherWarnings.onDown(error, listener.isWaiting),
      onUp: () => watcherWarnings.onUp(),
    };
    this.database = database;
    this.#commitHorizonLag = new CommitHorizonLag((lagSeconds, isBehind) =>
      warn(
        { lagSeconds },
        isBehind
          ? 'An open transaction keeps count deltas from being folded and low-water marks from moving. `trunkline doctor` finds it.'
          : 'Count deltas are folded and low-water marks move again.',
      ),
    );
    this.#maintenance = new Maintenance([], (service, error) =>
      warnOfFailure({ err: error, service }, 'A maintenance run failed.'),
    );
    this.#maintenanceStatements = new StatementRunner(pools.maintenance);
    this.#stopWatching = async () => {
      watcherWarnings.close();
      await watcher.unwatch(listener);
    };
    this.#options = options;
  }

  /** Sets the maintenance that depends on the other databases. Called before the runtime opens, and when they change. */
  join(databases: Databases, others: readonly DatabaseRuntime[]): void {
    const { database } = this;
    const source = this.#maintenanceStatements;
    this.#route = (queue) => databases.route(database, queue);
    const findQueues = queuesToForward(source);
    for (const service of this.#forwarding) {
      this.#maintenance.remove(service);
    }
    this.#forwarding = others.map((other) =>
      forwardMessagesService({
        source,
        findQueues,
        sourceName: database.name,
        target: other.#maintenanceStatements,
        targetName: other.database.name,
        onMessages: other.database.wakePolls,
      }),
    );
    this.#maintenance.add(...this.#forwarding);
  }

  async open(): Promise<void> {
    if (await catchUpSequences(this.database.pools.maintenance)) {
      this.#options.warn({}, sequencesNotice);
    }
    this.#maintenance.add(...this.#servicesFor(await readTasks(this.#maintenanceStatements)));
    // Maintenance starts last, so that nothing runs when something before it fails.
    this.#maintenance.start();
  }

  #servicesFor(tasks: readonly Task[]): BackgroundService[] {
    const statements = this.#maintenanceStatements;
    const { warn } = this.#options;
    const probe = new WorkProbe(statements);
    const lag = this.#commitHorizonLag;
    const onIdle: Record<string, () => void> = { 'advance commit horizon': () => lag.record(0) };
    const onReport: Record<string, (report: string) => void> = {
      'advance commit horizon': (seconds) => lag.record(Number(seconds)),
      'catch up sequences': () => warn({}, sequencesNotice),
      'rescan low-water marks': (queueId) =>
        warn({ queueId }, 'A low-water mark had passed a message and was lowered.'),
    };
    const services = tasks.map((task) => {
      const service =
        task.name === 'move messages'
          ? moveMessagesService(
              statements,
              task,
              this.database.wakePolls,
              this.#route,
              () => this.#forwarding.length > 0,
            )
          : taskService(statements, task, onReport[task.name]);
      return task.runs_if ? probe.gate(service, task.runs_if, onIdle[task.name]) : service;
    });
    // These are the intervals that `_is_maintenance_due` expects.
    const anyWork = tasks.flatMap((task) => task.runs_if ?? []);
    return [
      ...services,
      recordRunsService(statements, 60),
      probe.gate(recordRunsService(statements, 2), anyWork),
    ];
  }

  /** Returns what the operator should look at, though requests are answered. */
  warnings(): string[] {
    return this.#commitHorizonLag.warnings();
  }

  /** For how long an open transaction has kept count deltas from being folded. */
  get commitHorizonLagSeconds(): number {
    return this.#commitHorizonLag.lagSeconds;
  }

  /** Stops what runs in the background. Called when no request is active any more. */
  async close(): Promise<void> {
    await Promise.all([this.#stopWatching(), this.#maintenance.stop()]);
  }
}
