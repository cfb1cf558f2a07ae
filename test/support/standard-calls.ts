import { randomUUID } from 'node:crypto';
import type { Connection, Instant } from './sessions.ts';

export interface Received {
  messageId: string;
  receiptHandle: string;
  body: string;
  sentAt: Date;
  firstReceivedAt: Date;
  receiveCount: number;
}

export interface Counts {
  visible: number;
  inFlight: number;
  delayed: number;
}

export interface ReceiveOptions {
  limit?: number;
  visibilityTimeoutSeconds?: number | undefined;
  inFlightLimit?: number;
  now?: Instant;
  path?: Path;
}

/** The short path falls back on the general one where it has to. */
export const paths = ['short', 'general'] as const;
export type Path = (typeof paths)[number];

/** Returns the call of a receive. Its arguments are SQL. */
export function receiveCallOn(
  path: Path,
  limit: number | string,
  timeoutSeconds: number | string,
  {
    inFlightLimit = `${inFlightQuota}`,
    now = 'null',
    queue = 'trunkline._require_queue($1)',
  }: { inFlightLimit?: string; now?: string; queue?: string } = {},
): string {
  return path === 'short'
    ? `trunkline._receive_messages(${queue}, ${limit}, ${timeoutSeconds}, ${inFlightLimit}, p_now => ${now})`
    : `trunkline._receive_messages(
        ${queue}, null, ${timeoutSeconds}, null, ${now},
        trunkline._claim_messages(${queue}, ${limit}, ${inFlightLimit}, ${now})
      )`;
}

/** The documented quota of a standard queue. */
export const inFlightQuota = 120_000;

let lastQueue = 0;

/** The attributes that the engine goes by, as columns of the queue's row. */
export interface QueueAttributes {
  visibility_timeout_seconds: number;
  delay_seconds: number;
  message_retention_seconds: number;
}

export async function createQueue(
  connection: Connection,
  attributes: Partial<QueueAttributes> = {},
  name = `queue-${++lastQueue}`,
): Promise<string> {
  const { rows } = await connection.query<{ id: string }>(
    `insert into trunkline.queues (
      account_id, name, visibility_timeout_seconds, delay_seconds, message_retention_seconds
    )
    values ('000000000000', $1, coalesce($2, 30), coalesce($3, 0), coalesce($4, 345600))
    returning id`,
    [
      name,
      attributes.visibility_timeout_seconds,
      attributes.delay_seconds,
      attributes.message_retention_seconds,
    ],
  );
  return String(rows[0]?.id);
}

export async function setAttributes(
  connection: Connection,
  queueId: string,
  attributes: QueueAttributes,
): Promise<void> {
  await connection.query(
    `update trunkline.queues
    set visibility_timeout_seconds = $2, delay_seconds = $3, message_retention_seconds = $4
    where id = $1`,
    [
      queueId,
      attributes.visibility_timeout_seconds,
      attributes.delay_seconds,
      attributes.message_retention_seconds,
    ],
  );
}

export const sendCall = `trunkline._send_standard_messages_returning_ids(
  trunkline._require_queue($1), $2, $3, $4, $5, null, null, null, $6, $7
)`;

export function sendParameters(
  queueId: string,
  bodies: readonly string[],
  options: {
    delaysSeconds?: readonly (number | undefined)[];
    now?: Instant;
  } = {},
): unknown[] {
  return [
    queueId,
    bodies.map(() => randomUUID()),
    bodies,
    bodies.map((body) => Buffer.byteLength(body)),
    options.delaysSeconds,
    bodies.map(() => 'sender'),
    options.now,
  ];
}

/** Sends one message for each body and returns their ids. */
export async function send(
  connection: Connection,
  queueId: string,
  bodies: readonly string[],
  options: {
    delaysSeconds?: readonly (number | undefined)[];
    groupIds?: readonly (string | null)[];
    now?: Instant;
  } = {},
): Promise<string[]> {
  const { rows } = await connection.query<{ id: string }>(
    `select string_to_table(trunkline._send_standard_messages_returning_ids(
      trunkline._require_queue($1), $2, $3, $4, $5, null, null, $8, $6, $7
    ), ',') as id`,
    [...sendParameters(queueId, bodies, options), options.groupIds],
  );
  return rows.map((row) => row.id);
}

export async function receive(
  connection: Connection,
  queueId: string,
  options: ReceiveOptions = {},
): Promise<Received[]> {
  const { rows } = await connection.query<Received>(
    `select
      message_id as "messageId",
      receipt_handle as "receiptHandle",
      body,
      sent_at as "sentAt",
      first_received_at as "firstReceivedAt",
      receive_count as "receiveCount"
    from ${receiveCallOn(options.path ?? 'short', '$2', '$3', { inFlightLimit: '$4', now: '$5' })}
    where dead_letter_queue_id is null`,
    [
      queueId,
      options.limit ?? 10,
      options.visibilityTimeoutSeconds,
      options.inFlightLimit ?? inFlightQuota,
      options.now,
    ],
  );
  return rows;
}

/** Receives one message, which has to be there. */
export async function receiveOne(
  connection: Connection,
  queueId: string,
  options: ReceiveOptions = {},
): Promise<Received> {
  const [message] = await receive(connection, queueId, { ...options, limit: 1 });
  if (message === undefined) {
    throw new Error('There is no message to receive.');
  }
  return message;
}

export async function bodiesOf(received: Promise<Received[]>): Promise<string[]> {
  return (await received).map(({ body }) => body).sort();
}

export async function deleteMessages(
  connection: Connection,
  queueId: string,
  receiptHandles: readonly (string | null)[],
  path: Path = 'general',
): Promise<string[]> {
  if (path === 'short' && receiptHandles.length === 1) {
    const { rows } = await connection.query<{ is_deleted: boolean }>(
      'select trunkline._try_delete_message((trunkline._require_queue($1)).name, $2) as is_deleted',
      [queueId, receiptHandles[0]],
    );
    if (rows[0]?.is_deleted) {
      return ['deleted'];
    }
  }
  const { rows } = await connection.query<{ outcome: string }>(
    'select unnest(trunkline._delete_messages(trunkline._require_queue($1), $2)) as outcome',
    [queueId, receiptHandles],
  );
  return rows.map((row) => row.outcome);
}

export async function changeVisibility(
  connection: Connection,
  queueId: string,
  changes: readonly { receiptHandle: string | null; timeoutSeconds: number }[],
  now?: Instant,
): Promise<string[]> {
  const { rows } = await connection.query<{ outcome: string }>(
    'select unnest(trunkline._change_visibility(trunkline._require_queue($1), $2, $3, p_now => $4)) as outcome',
    [
      queueId,
      changes.map((change) => change.receiptHandle),
      changes.map((change) => change.timeoutSeconds),
      now,
    ],
  );
  return rows.map((row) => row.outcome);
}

export async function countMessages(
  connection: Connection,
  queueId: string,
  now?: Instant,
): Promise<Counts> {
  const { rows } = await connection.query<{ visible: string; in_flight: string; delayed: string }>(
    'select * from trunkline._queue_counts($1, $2)',
    [queueId, now],
  );
  return {
    visible: Number(rows[0]?.visible),
    inFlight: Number(rows[0]?.in_flight),
    delayed: Number(rows[0]?.delayed),
  };
}

/** Returns the new id of the queue. */
export async function purgeQueue(
  connection: Connection,
  queueId: string,
  now?: Instant,
): Promise<string> {
  const { rows } = await connection.query<{ id: string }>(
    'select trunkline._purge_queue($1, $2) as id',
    [queueId, now],
  );
  return String(rows[0]?.id);
}

export async function deleteQueue(
  connection: Connection,
  queueId: string,
  now?: Instant,
): Promise<void> {
  await connection.query('select trunkline._delete_queue($1, $2)', [queueId, now]);
}

/** How many message rows lie under a queue's id, whatever their state. */
export async function countRows(connection: Connection, queueId: string): Promise<number> {
  const { rows } = await connection.query<{ count: string }>(
    'select count(*) from trunkline.messages where queue_id = $1',
    [queueId],
  );
  return Number(rows[0]?.count);
}
