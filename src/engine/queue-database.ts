import type { DatabaseSettings } from '../config/database-settings.ts';
import { watchLostConnections } from '../postgres/connections/lost-connections.ts';
import type { Pools } from '../postgres/connections/pools.ts';
import { StatementRunner } from '../postgres/statements/statement.ts';
import { typedDatabase } from '../postgres/statements/typed-database.ts';
import { checkDueMessages } from '../postgres/stores/due-messages.ts';
import { MessageMoveTasks } from '../postgres/stores/message-move-tasks.ts';
import { type QueueId, QueueStore } from '../postgres/stores/queue-store.ts';
import { Messages, type MessagesOptions } from './messages/messages.ts';
import type { MovableQueue } from './messages/moving-queue.ts';
import { WaitingPolls } from './polling/waiting-polls.ts';

/** A database in which queues live, and what works with the queues there. */
export interface QueueDatabase extends Omit<DatabaseSettings, 'url' | 'directUrl'> {
  pools: Pools;
  /** On the connections for requests. */
  statements: StatementRunner;
  store: QueueStore;
  messages: Messages;
  moveTasks: MessageMoveTasks;
  polls: WaitingPolls;
  /** When any of the pools last lost a connection, by performance.now(). */
  lastLossAtMs(): number;
  /** Called when a queue may have got messages. Wakes this server's polls. */
  wakePolls(queueId: QueueId): void;
}

/** A queue with its home, the database in which it lives. */
export interface LocatedQueue extends MovableQueue<LocatedQueue> {
  home: QueueDatabase;
}

export interface QueueDatabaseOptions extends Pick<MessagesOptions, 'inFlightLimits' | 'limits'> {
  region: string;
  /** Called for failures that the server survives. */
  warn(details: object, message: string): void;
  /** Called instead of `warn` for the failures of background work, which repeat during an outage. */
  warnOfFailure?(details: object, message: string): void;
}

/**
 * @param pools of a migrated database
 * @param onWait called whenever a poll starts waiting
 */
export function createQueueDatabase(
  { name, takesNewQueues, queuePatterns, isNode }: Omit<DatabaseSettings, 'url' | 'directUrl'>,
  pools: Pools,
  { region, inFlightLimits, limits, warn, warnOfFailure = warn }: QueueDatabaseOptions,
  onWait?: () => void,
): QueueDatabase {
  const statements = new StatementRunner(pools.requests);
  const pollingStatements = new StatementRunner(pools.polling);
  const polls = new WaitingPolls({
    checkDueMessages: (check) => checkDueMessages(pollingStatements, check),
    onError: (error) => warnOfFailure({ err: error }, 'The check for due messages failed.'),
    onWait,
  });
  const wakePolls = (queueId: QueueId) => polls.wake(queueId);
  return {
    name,
    takesNewQueues,
    queuePatterns,
    isNode,
    pools,
    statements,
    store: new QueueStore(statements, typedDatabase(pools.requests)),
    messages: new Messages(statements, { inFlightLimits, limits, onMessages: wakePolls }),
    moveTasks: new MessageMoveTasks(statements, region),
    polls,
    lastLossAtMs: watchLostConnections(pools),
    wakePolls,
  };
}
