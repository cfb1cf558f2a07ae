import { randomUUID } from 'node:crypto';
import type { Connection, Instant } from './sessions.ts';
import { onlyItem } from './values.ts';

/** The SQL functions of forwarding queues as the tests call them. */

/** The name that forwarding queues of the tests have for the other database. */
export const otherDatabase = 'other';

export interface Transfer {
  id: string;
  previous_id: string | null;
  account_id: string;
  queue_name: string;
  is_fifo: boolean;
  messages: string;
}

let lastQueue = 0;

/** Creates a forwarding queue in one database, and the queue where its messages arrive in another. */
export async function createPair(
  source: Connection,
  target: Connection,
  create: (connection: Connection) => Promise<string>,
): Promise<{ from: string; to: string }> {
  lastQueue += 1;
  const [from, to] = [await create(source), await create(target)];
  for (const [connection, queueId, forwardsTo] of [
    [source, from, otherDatabase],
    [target, to, null],
  ] as const) {
    await connection.query(
      `update trunkline.queues
      set name = $2 || case when is_fifo then '.fifo' else '' end, forwards_to = $3
      where id = $1`,
      [queueId, `pair-${lastQueue}`, forwardsTo],
    );
  }
  return { from, to };
}

/** @param stored the transfer that was got and stored before */
export async function nextTransfer(
  connection: Connection,
  queueId: string,
  {
    stored,
    limit = 100,
    now,
  }: { stored?: Transfer | undefined; limit?: number; now?: Instant } = {},
): Promise<Transfer | undefined> {
  const { rows } = await connection.query<Transfer>(
    `select * from trunkline._next_transfer($1, $2, $3, $4, '0', $5) where id is not null`,
    [queueId, stored?.id ?? randomUUID(), stored !== undefined, limit, now],
  );
  return rows[0];
}

export async function storeTransfer(
  connection: Connection,
  transfer: Transfer,
  now?: Instant,
  from = 'main',
): Promise<string> {
  const { rows } = await connection.query<{ outcome: string }>(
    'select outcome from trunkline._store_transfer($1, $2, $3, $4, $5, $6, $8, $7)',
    [
      transfer.id,
      transfer.previous_id,
      transfer.account_id,
      transfer.queue_name,
      transfer.is_fifo,
      transfer.messages,
      now,
      from,
    ],
  );
  return onlyItem(rows).outcome;
}

/** Transfers what can be transferred now. Returns how many transfers that took. */
export async function transferAll(
  source: Connection,
  target: Connection,
  queueId: string,
  { from, ...options }: { limit?: number; now?: Instant; from?: string } = {},
): Promise<number> {
  let stored: Transfer | undefined;
  for (let count = 0; ; count += 1) {
    const transfer = await nextTransfer(source, queueId, { ...options, stored });
    if (transfer === undefined) {
      return count;
    }
    await storeTransfer(target, transfer, options.now, from);
    stored = transfer;
  }
}

/** Moves a queue from one database to another, and returns its id there. */
export async function moveQueue(
  source: Connection,
  target: Connection,
  queueId: string,
  now?: Instant,
): Promise<string> {
  const { rows } = await source.query(
    'select account_id, name, trunkline._queue_to_move(id, $2) as queue from trunkline.queues where id = $1',
    [queueId, otherDatabase],
  );
  const { account_id, name, queue } = onlyItem(rows);
  await target.query('select trunkline._take_over_queue($1, $2)', [queue, 'main']);
  await source.query('select trunkline._move_queue_away($1, $2, $3)', [
    queueId,
    otherDatabase,
    now,
  ]);
  const { rows: made } = await target.query<{ id: string }>(
    'select id from trunkline.queues where account_id = $1 and name = $2',
    [account_id, name],
  );
  return onlyItem(made).id;
}

/** Ends the move of a queue that has left nothing in the old place. */
export async function finishMove(target: Connection, queueId: string): Promise<boolean> {
  const { rows } = await target.query(
    'select trunkline._complete_move(id, xmin, 0) as is_over from trunkline.queues where id = $1',
    [queueId],
  );
  return onlyItem(rows).is_over;
}

/** Brings what is left on the next detour to its queue, and removes it if that is possible. */
export async function endDetour(target: Connection): Promise<void> {
  await target.query(
    `select trunkline._drain_detour(min(id), 100) from trunkline.queues where forwards_to = ''`,
  );
}

/** Creates a forwarding queue whose home is in `database`, unless the name is taken. */
export async function createRoute(
  connection: Connection,
  name: string,
  database: string,
): Promise<void> {
  await connection.query(
    `select trunkline._set_route(null, null, $2, trunkline._parse_queue_attributes('{}', is_fifo)
      || jsonb_build_object('account_id', '000000000000', 'name', $1::text, 'is_fifo', is_fifo))
    from (select $1 like '%.fifo') as kind (is_fifo)`,
    [name, database],
  );
}
