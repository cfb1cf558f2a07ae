import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, beforeEach, test } from 'node:test';
import { type Connection, Consumer, DatabaseSource, Trunkline } from 'trunkline-library';
import { startTestDatabase } from 'trunkline-library/testing';

export const database = await startTestDatabase({
  postgresUrl: process.env.POSTGRES_URL,
  declarations: { queues: { orders: {} } },
  setup: ({ pool }) => pool.query('create table orders (customer text primary key)'),
});
beforeEach(database.reset);

/** Returns the customers in the table, and the bodies that have been sent. */
export async function stored(): Promise<string[][]> {
  const { rows } = await database.pool.query('select customer from orders order by 1');
  const sent = await database.sent('orders');
  return [rows.map(({ customer }) => customer), sent.map(({ body }) => body)];
}

interface Orm<Transaction> {
  connection: Connection<Transaction>;
  insert(transaction: Transaction, customer: string): Promise<unknown>;
  close(): Promise<void>;
}

/** Tests the library on an ORM's own pool. */
export function testAsDatabase<Transaction>({ connection, insert, close }: Orm<Transaction>): void {
  const trunkline = new Trunkline(connection);
  const queueName = 'orders';
  after(() => close().finally(database.stop));

  test('replaces a session that is read-only', async () => {
    await connection.query(`select set_config('default_transaction_read_only', 'on', false)`, []);
    const send = () => trunkline.sendMessage({ queueName, messageBody: 'Ada' });
    await assert.rejects(send, /read-only/);
    await new DatabaseSource(trunkline, queueName).ping();
    await send();
  });

  test('keeps a body that looks like SQL, and its attributes', async () => {
    const messageBody = `$1 $2 ? null 'it''s' \\ é`;
    await trunkline.sendMessage({ queueName, messageBody, messageAttributes: { kind: '$1' } });
    const [message] = await trunkline.receiveMessages({ queueName, waitTimeSeconds: 1 });
    assert.equal(message?.body, messageBody);
    assert.deepEqual(message.messageAttributes, (await database.sent())[0]?.messageAttributes);
    await trunkline.deleteMessage({ queueName, receiptHandle: message.receiptHandle });
  });

  test("sends a job in the ORM's own transaction, and drains it", async () => {
    const job = trunkline.defineJob<string>(queueName, {
      transactionalHandler: ({ value }, transaction) => insert(transaction as Transaction, value),
    });
    const order = (customer: string) =>
      trunkline.transaction(async (transaction) => {
        await job.send(customer, {}, transaction);
        assert.equal(customer, 'Ada');
      });
    await order('Ada');
    await assert.rejects(order('Bob'), assert.AssertionError);
    await database.drain([job]);
    assert.deepEqual(await stored(), [['Ada'], ['"Ada"']]);
  });

  test("reports Trunkline's errors", async () => {
    await assert.rejects(trunkline.sendMessage({ queueName: 'missing', messageBody: 'a' }), {
      name: 'TrunklineError',
      code: 'QueueDoesNotExist',
    });
  });

  test("commits a handler's work with the delete, and rolls back that of a failed one", async () => {
    const consumer = new Consumer({
      source: new DatabaseSource(trunkline, queueName),
      concurrency: 2,
      async transactionalHandler({ body }, transaction) {
        await insert(transaction as Transaction, body);
        assert.equal(body, 'Ada');
      },
    });
    const entries = [{ messageBody: 'Ada' }, { messageBody: 'Bob' }];
    await trunkline.sendMessageBatch({ queueName, entries });
    const settled = Promise.all([once(consumer, 'deleted'), once(consumer, 'failed')]);
    consumer.start();
    await settled.finally(() => consumer.stop());
    assert.deepEqual(await stored(), [['Ada'], ['Ada', 'Bob']]);
  });
}
