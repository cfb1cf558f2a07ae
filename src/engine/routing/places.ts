import type { StatementRunner } from '../../postgres/statements/statement.ts';
import type { QueueId } from '../../postgres/stores/queue-store.ts';
import type { QueueAddress } from '../../sqs/queue-address.ts';

/** What one database has under a queue's name. */
export interface Place {
  database: string;
  /**
   * A `route` is a forwarding queue, and is `retired` once its home is gone. `wanted`: there is no row, but a redrive
   * policy or subscription here names the queue.
   */
  role: 'home' | 'route' | 'retired' | 'wanted';
  id?: QueueId;
  /** Changes whenever the row does. */
  version?: string;
  /** Equal for a home and a route with an up-to-date copy of its attributes. */
  columnsHash?: string;
  forwardsTo?: string;
  movesTo?: string;
  movesFrom?: string;
  detourId?: QueueId;
  /** Where the queue's dead letters are forwarded. */
  deadLettersTo?: string;
  /** Of the place that a queue is leaving. */
  move?: 'handing over' | 'copying' | 'draining';
  /** Of a route from 0.1.0: it accepts, or still has, messages from third databases. */
  relay?: 'open' | 'draining';
  /** Of a retired route: it has messages that a home restored from a backup would still want. */
  isKept?: boolean;
}

export function keyOf({ accountId, name }: QueueAddress): string {
  return `${accountId}/${name}`;
}

export function distinctQueues(queues: readonly QueueAddress[]): QueueAddress[] {
  return [...new Map(queues.map((queue) => [keyOf(queue), queue])).values()];
}

/** Returns the queues that may involve another database. */
export async function listSharedQueues(statements: StatementRunner): Promise<QueueAddress[]> {
  return await statements.run<QueueAddress>(
    'select account_id as "accountId", name from trunkline._shared_queues()',
    [],
  );
}

/** Returns the places of queues in one database, by {@link keyOf}. */
export async function readPlaces(
  { name: database, statements }: { name: string; statements: StatementRunner },
  queues: readonly QueueAddress[],
): Promise<Map<string, Place[]>> {
  const rows = await statements.run<QueueAddress & { places: Omit<Place, 'database'>[] }>(
    `select account_id as "accountId", name, array(select trunkline._places(account_id, name)) as places
    from unnest($1::text[], $2::text[]) as queue (account_id, name)`,
    [queues.map(({ accountId }) => accountId), queues.map(({ name }) => name)],
  );
  return new Map(rows.map((row) => [keyOf(row), row.places.map((one) => ({ ...one, database }))]));
}
