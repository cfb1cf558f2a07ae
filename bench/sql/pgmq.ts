import type { Client } from 'pg';
import { nextValues } from '../harness/messages.ts';
import type { SqlQueue } from './sql-queue.ts';
import { nextGroupId, typicalEvents } from './workloads.ts';

export const pgmqMissingNote = 'To compare with pgmq, give the path of its SQL file: --pgmq FILE.';

/** pgmq, installed without its extension from the SQL file of a release. */
export async function installPgmq(client: Client, statements: string): Promise<SqlQueue> {
  await client.query(`create schema pgmq; ${statements}`);
  await client.query(`select pgmq.create('bench')`);
  return queueOf('pgmq', 'read', nextValues);
}

/** The installed queue, read by one of pgmq's FIFO functions. */
export function pgmqFifo(readFunction: string, groupCount: number): SqlQueue {
  return queueOf(`pgmq ${readFunction}`, readFunction, () => ({
    ...nextValues(),
    'x-pgmq-group': nextGroupId(groupCount),
  }));
}

function queueOf(name: string, readFunction: string, nextHeaders: () => object): SqlQueue {
  return {
    name,
    async empty(client) {
      await client.query(`select pgmq.purge_queue('bench')`);
    },
    async send(client, count, { json, hasAttributes } = typicalEvents) {
      await client.query({
        name: 'pgmq_send',
        text: `select * from pgmq.send_batch('bench', $1::jsonb[], $2::jsonb[])`,
        values: [
          Array.from({ length: count }, () => json),
          hasAttributes ? Array.from({ length: count }, () => JSON.stringify(nextHeaders())) : null,
        ],
      });
      return count;
    },
    sendOne: (client, { json, hasAttributes }) =>
      client.query({
        name: 'pgmq_send_one',
        text: `select * from pgmq.send('bench', $1::jsonb, $2::jsonb)`,
        values: [json, hasAttributes ? JSON.stringify(nextHeaders()) : null],
      }),
    async drain(client, count) {
      const { rows } = await client.query<{ msg_id: string }>({
        name: `pgmq_${readFunction}`,
        text: `select msg_id, message, headers from pgmq.${readFunction}('bench', 600, $1)`,
        values: [count],
      });
      if (rows.length > 0) {
        await client.query({
          name: 'pgmq_delete',
          text: `select * from pgmq.delete('bench', $1::bigint[])`,
          values: [rows.map((row) => row.msg_id)],
        });
      }
      return rows.length;
    },
  };
}
