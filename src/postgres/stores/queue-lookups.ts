import type { QueryResultRow } from 'pg';
import type { QueueAddress } from '../../sqs/queue-address.ts';
import { Batcher } from '../contention/batcher.ts';
import type { StatementRunner } from '../statements/statement.ts';

/** Names the present contents of a queue, so a purge gives the queue another. A bigint, kept as a text. */
export type QueueId = string;

export interface Queue extends QueueAddress {
  id: QueueId;
  /** Another one after each change of the queue. */
  version: string;
  isFifo: boolean;
  receiveWaitSeconds: number;
  hasContentBasedDeduplication: boolean;
  /** The attribute Policy. */
  policy: string | undefined;
  tags: Record<string, string>;
  maximumMessageSizeBytes: number;
  delayLimitSeconds: number;
  /** The delay limit of the console. */
  extendedDelayLimitSeconds: number;
  visibilityTimeoutLimitSeconds: number;
  /** What it gets goes on to the queue of the same name in another database. */
  isForwarding: boolean;
  /** The name of the database from which the queue is moving. */
  movesFrom: string | undefined;
  /** The name of the database that has handed the queue over. 0.1.0 does not record it. */
  previousHome?: string | undefined;
  /** What programs store in the database takes a detour, because the queue is moving there or has just done so. */
  hasDetour: boolean;
  /** Whether the queue has a `max_per_second`. */
  hasRateLimit?: boolean;
}

interface QueueRow extends QueryResultRow {
  /** The place of the address, from 1. */
  number: number;
  id: string;
  version: string;
  is_fifo: boolean;
  receive_wait_seconds: number;
  content_based_deduplication: boolean;
  policy: string | null;
  tags: Record<string, string>;
  maximum_message_size_bytes: number;
  delay_limit_seconds: number;
  extended_delay_limit_seconds: number;
  visibility_timeout_limit_seconds: number;
  forwards_to: string | null;
  moves_from: string | null;
  previous_home: string | null;
  has_detour: boolean;
  has_rate_limit: boolean;
}

/** How many queues one statement looks up. */
const maxAtOnce = 500;

/** Looks queues up, many in one query while many are asked for: thousands of clients may begin at the same moment. */
export class QueueLookups {
  readonly #statements: StatementRunner;
  readonly #batcher = new Batcher<string, QueueAddress, Queue | undefined>({
    identify: (key) => key,
    run: (_key, addresses) => this.#findAll(addresses),
    weigh: () => 1,
    statementCapacity: maxAtOnce,
  });

  constructor(statements: StatementRunner) {
    this.#statements = statements;
  }

  /** Finds a queue, also a forwarding one. */
  async find(address: QueueAddress): Promise<Queue | undefined> {
    const [queue] = await this.#batcher.submit('', [address]);
    return queue;
  }

  async #findAll(addresses: readonly QueueAddress[]): Promise<(Queue | undefined)[]> {
    const rows = await this.#statements.run<QueueRow>(
      `select
        wanted.number::integer,
        queue.id,
        queue.version,
        queue.is_fifo,
        queue.receive_wait_seconds,
        queue.content_based_deduplication,
        queue.policy,
        queue.tags,
        queue.maximum_message_size_bytes,
        trunkline._delay_limit(queue.message_retention_seconds) as delay_limit_seconds,
        trunkline._extended_delay_limit(queue.message_retention_seconds) as extended_delay_limit_seconds,
        settings.visibility_timeout_limit_seconds,
        queue.forwards_to,
        queue.moves_from,
        queue.previous_home,
        queue.detour_id is not null as has_detour,
        queue.max_per_second is not null as has_rate_limit
      from trunkline._require_settings() as settings
      cross join unnest($1::text[], $2::text[]) with ordinality as wanted (account_id, name, number)
      cross join lateral (
        select known.*, known.xmin as version
        from trunkline.queues as known
        where known.account_id = wanted.account_id and known.name = wanted.name
        limit 1
      ) as queue`,
      [addresses.map(({ accountId }) => accountId), addresses.map(({ name }) => name)],
    );
    const found = new Map(rows.map((row) => [row.number, row]));
    return addresses.map((address, index) => {
      const row = found.get(index + 1);
      return row && toQueue(address, row);
    });
  }
}

function toQueue({ accountId, name }: QueueAddress, row: QueueRow): Queue {
  return {
    id: row.id,
    version: row.version,
    accountId,
    name,
    isFifo: row.is_fifo,
    receiveWaitSeconds: row.receive_wait_seconds,
    hasContentBasedDeduplication: row.content_based_deduplication,
    policy: row.policy ?? undefined,
    tags: row.tags,
    maximumMessageSizeBytes: row.maximum_message_size_bytes,
    delayLimitSeconds: row.delay_limit_seconds,
    extendedDelayLimitSeconds: row.extended_delay_limit_seconds,
    visibilityTimeoutLimitSeconds: row.visibility_timeout_limit_seconds,
    isForwarding: row.forwards_to !== null,
    movesFrom: row.moves_from ?? undefined,
    previousHome: row.previous_home ?? undefined,
    hasDetour: row.has_detour,
    hasRateLimit: row.has_rate_limit,
  };
}
