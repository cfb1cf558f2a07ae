import { randomUUID } from 'node:crypto';
import { nextAttributes } from '../harness/messages.ts';
import { truncateMessages } from '../harness/truncate-messages.ts';
import type { SqlQueue } from './sql-queue.ts';
import { nextGroupId, typicalEvents } from './workloads.ts';

/** The public functions, as a program of any language calls them. */
export const trunklineFunctions: SqlQueue = {
  ...queueOf('Trunkline', 'bench', {}, () => []),
  sendOne: (client, { body, hasAttributes }) =>
    client.query({
      name: 'send one',
      text: `select * from trunkline.send_message('bench', $1::text, message_attributes => $2::jsonb)`,
      values: [body, hasAttributes ? nextAttributes() : null],
    }),
};

/** The same with a FIFO queue. */
export function trunklineFifo(groupCount: number): SqlQueue {
  return queueOf('Trunkline FIFO', 'bench.fifo', { FifoQueue: 'true' }, (length) => [
    Array.from({ length }, () => nextGroupId(groupCount)),
    Array.from({ length }, () => randomUUID()),
  ]);
}

export const trunklineFifoFunctions: SqlQueue = trunklineFifo(100);

/** @param toArguments what send_message_batch takes after the attributes */
function queueOf(
  name: string,
  queueName: string,
  attributes: Record<string, string>,
  toArguments: (count: number) => unknown[],
): SqlQueue {
  return {
    name,
    async empty(client) {
      await truncateMessages(client);
      await client.query('select trunkline.create_queue($1, $2)', [
        queueName,
        JSON.stringify(attributes),
      ]);
    },
    async send(client, count, { body, hasAttributes } = typicalEvents) {
      const values = [
        queueName,
        Array.from({ length: count }, () => body),
        null,
        hasAttributes ? Array.from({ length: count }, nextAttributes) : null,
        ...toArguments(count),
      ];
      await client.query({
        name: `send to ${queueName}`,
        text: `select * from trunkline.send_message_batch(${values.map((_, index) => `$${index + 1}`)})`,
        values,
      });
      return count;
    },
    async drain(client, count) {
      const { rows } = await client.query<{ receipt_handle: string }>({
        name: 'receive',
        text: `select receipt_handle, body, message_attributes from trunkline.receive_message($1, $2, 600)`,
        values: [queueName, count],
      });
      if (rows.length > 0) {
        await client.query({
          name: 'delete',
          text: 'select trunkline.delete_message_batch($1, $2)',
          values: [queueName, rows.map((row) => row.receipt_handle)],
        });
      }
      return rows.length;
    },
  };
}
