import type { Executor, Trunkline } from '../../client/index.ts';
import type { QueueDatabase } from '../../engine/queue-database.ts';
import type { Databases } from '../../engine/routing/databases.ts';
import type { QueueAddress } from '../../sqs/queue-address.ts';
import type { QueueChange } from './apply.ts';

/** A change that is applied after the queues, in their transaction. */
export interface Step {
  home: QueueDatabase;
  /** Bookkeeping has none, and is not reported. */
  change?: QueueChange & {
    type: 'topic' | 'subscription' | 'schedule';
    /** The subscribed queue. `name` is then the topic's. */
    queueName?: string;
  };
  /** The queues that must be reachable from `home`. */
  targets: QueueAddress[];
  apply(trunkline: Trunkline, executor: Executor): Promise<void>;
}

export interface PlanContext {
  databases: Databases;
  accountId: string;
  region: string;
  log(message: string): void;
}
