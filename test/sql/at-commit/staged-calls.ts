import type { Pool } from 'pg';
import { createQueue } from '../../support/sql-api-calls.ts';

export const fifo = { FifoQueue: true };

/** Returns the statement that stages a message. A name that starts with `topic` is a topic's. */
export function staging(name: string, body: string, group = 'g', id?: string): string {
  return `select trunkline.${name.startsWith('topic') ? 'publish' : 'send'}_at_commit(
    '${name}', '${body}', message_group_id => '${group}', message_deduplication_id => ${id ? `'${id}'` : 'null'}
  );`;
}

let lastTopic = 0;

/** Creates a FIFO topic with raw subscriptions of these queues. */
export async function createTopic(pool: Pool, ...queues: string[]): Promise<string> {
  const name = `topic-${++lastTopic}.fifo`;
  await pool.query(`select trunkline.create_topic($1, '{"FifoTopic": true}')`, [name]);
  await pool.query(
    `select trunkline.subscribe($1, queue, '{"RawMessageDelivery": true}') from unnest($2::text[]) as queue`,
    [name, queues],
  );
  return name;
}

export async function createFifoQueues(pool: Pool): Promise<[string, string]> {
  return [await createQueue(pool, fifo), await createQueue(pool, fifo)];
}

/** Returns the bodies in a queue, in the order in which they were stored. */
export async function bodiesIn(connection: Pick<Pool, 'query'>, name: string): Promise<string[]> {
  const { rows } = await connection.query<{ body: string }>(
    `select body from trunkline.messages
    where queue_id in (select id from trunkline.queues where name = $1)
    order by id`,
    [name],
  );
  return rows.map(({ body }) => body);
}
