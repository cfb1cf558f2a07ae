import type { Queue } from './queue-lookups.ts';

/**
 * A queue as a statement refers to it. The ID alone is not enough: a restored database can take the place of the one in
 * which it was looked up, and a pooler can hide that from the server.
 */
export type NamedQueue = Pick<Queue, 'id' | 'accountId' | 'name'>;

/** Puts the queue's ID before the values, and its account and name after them. An account always has 12 digits. */
export function parametersFor(queue: NamedQueue, values: readonly unknown[]): unknown[] {
  return [queue.id, ...values, queue.accountId + queue.name];
}

/** Returns an expression for the ID in $1. It is null unless the last parameter is that queue's account and name. */
export function checkedId(parameterCount: number): string {
  return `(select id from trunkline.queues where id = $1 and account_id || name = $${parameterCount})`;
}

/**
 * Returns a query that raises TQ001 unless the ID still belongs to the queue, and then runs the given one. PostgreSQL
 * evaluates a condition that refers to no column first.
 *
 * @param text has the queue's ID as $1
 * @param values the parameters from $2 on
 */
export function onQueue(
  queue: NamedQueue,
  text: string,
  values: readonly unknown[],
): [text: string, values: unknown[]] {
  const parameters = parametersFor(queue, values);
  return [
    `select * from (${text}) as checked
    where (select id from trunkline._require_queue(${checkedId(parameters.length)})) is not null`,
    parameters,
  ];
}
