import { randomUUID } from 'node:crypto';
import { messageBody } from '../harness/load.ts';
import { truncateMessages } from '../harness/truncate-messages.ts';
import type { SqlQueue } from './sql-queue.ts';
import { bodyOnly, type Workload } from './workloads.ts';

/** The public functions, as a program of any language calls them. */
export const trunklineFunctions = queueOf(
  'Trunkline',
  'bench',
  {},
  (count, { body, attributes }) => [
    Array.from({ length: count }, () => body),
    null,
    attributes && Array.from({ length: count }, () => messageAttributes(attributes())),
  ],
);

function messageAttributes(values: Record<string, string>): string {
  const entries = Object.entries(values).map(([name, StringValue]) => [
    name,
    { DataType: 'String', StringValue },
  ]);
  return JSON.stringify(Object.fromEntries(entries));
}

/** The same with a FIFO queue of a hundred groups. */
export const trunklineFifoFunctions = queueOf(
  'Trunkline FIFO',
  'bench.fifo',
  { FifoQueue: 'true' },
  (count) => [
    Array.from({ length: count }, () => messageBody),
    null,
    null,
    Array.from({ length: count }, () => String(Math.floor(Math.random() * 100))),
    Array.from({ length: count }, () => randomUUID()),
  ],
);

/** @param toArguments what send_message_batch takes after the queue's name */
function queueOf(
  name: string,
  queueName: string,
  attributes: Record<string, string>,
  toArguments: (count: number, workload: Workload) => unknown[],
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
    async send(client, count, workload = bodyOnly) {
      const values = [queueName, ...toArguments(count, workload)];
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
