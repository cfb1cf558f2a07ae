import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import { Consumer, DatabaseSource, type MessageToSend, Trunkline } from '../../src/client/index.ts';
import { type Adapter, enqueueBatch, type NextJob } from './adapter.ts';

/** A Consumer on the database, with more at once than by default. Each message is deleted by its handler's end. */
export async function open(connectionString: string, nextJob: NextJob): Promise<Adapter> {
  const pool = new Pool({ connectionString });
  const trunkline = new Trunkline(pool);
  const queueName = 'bench';
  await trunkline.createQueue({ queueName });
  let consumer: Consumer | undefined;
  return {
    async send() {
      await trunkline.sendMessage({ queueName, ...toMessage(nextJob()) });
    },
    async enqueue(count) {
      for (let sent = 0; sent < count; sent += enqueueBatch) {
        const entries = Array.from({ length: Math.min(enqueueBatch, count - sent) }, () =>
          toMessage(nextJob()),
        );
        await trunkline.sendMessageBatch({ queueName, entries });
      }
    },
    async consume(count) {
      let handled = 0;
      consumer = new Consumer({
        source: new DatabaseSource(trunkline, queueName),
        concurrency: 1_000,
        batchSize: 500,
        async handler({ body }) {
          // The other libraries parse the payload for their handlers.
          JSON.parse(body);
          handled += 1;
        },
      });
      consumer.start();
      while (handled < count || !(await isEmpty(pool))) {
        await sleep(2);
      }
    },
    async stopConsuming() {
      await consumer?.stop();
    },
  };
}

export function toMessage({ event, headers }: ReturnType<NextJob>): MessageToSend {
  const attributes = Object.entries(headers).map(([name, stringValue]) => [
    name,
    { dataType: 'String', stringValue },
  ]);
  return { messageBody: JSON.stringify(event), messageAttributes: Object.fromEntries(attributes) };
}

/** Messages that are received but not acknowledged are still stored. */
export async function isEmpty(pool: Pool): Promise<boolean> {
  const { rows } = await pool.query<{ is_confirmed_empty: boolean }>(
    'select not exists (select from trunkline.messages) as is_confirmed_empty',
  );
  return rows[0]?.is_confirmed_empty === true;
}
