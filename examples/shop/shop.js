import { readFile } from 'node:fs/promises';
import { DatabaseSource, defineQueue, defineTopic } from 'trunkline';
import { z } from 'zod';

const email = z.email();
const orderPlaced = defineTopic('order-placed', { schema: z.object({ id: z.number(), email }) });
const mail = defineQueue('mail', { schema: z.object({ to: email, text: z.string() }) });
const totals = defineQueue('totals', { schema: z.object({ email }) });

const reminderDelayMs = 3 * 86_400_000;

/** Mails are grouped by the recipient's domain, so that one slow mail server cannot occupy every handler. */
const mailGroup = (address) => address.split('@')[1].toLowerCase().slice(0, 128);

export const queuesFile = new URL('queues.yaml', import.meta.url);

export async function createTables({ pool }) {
  await pool.query(await readFile(new URL('schema.sql', import.meta.url), 'utf8'));
}

/** The order, its event and its reminder commit together. */
export function placeOrder(trunkline, { email, cents }) {
  return trunkline.transaction(async (client) => {
    const insert = 'insert into orders (email, cents) values ($1, $2) returning id';
    const { id } = (await client.query(insert, [email, cents])).rows[0];
    await trunkline.publish({ topicName: orderPlaced, message: { id, email } }, client);
    await trunkline.createSchedule(
      {
        scheduleName: `remind:${id}`,
        queueName: mail,
        messageBody: { to: email, text: `Order ${id} is still unpaid.` },
        messageGroupId: mailGroup(email),
        sendAt: new Date(Date.now() + reminderDelayMs),
      },
      client,
    );
    return id;
  });
}

/** Cancels the reminder. However many payments arrive, at most one recalculation per customer is waiting. */
export function payOrder(trunkline, id) {
  return trunkline.transaction(async (client) => {
    const update = 'update orders set is_paid = true where id = $1 returning email';
    const [order] = (await client.query(update, [id])).rows;
    if (order === undefined) {
      throw new Error(`There is no order ${id}.`);
    }
    await trunkline.deleteSchedule({ scheduleName: `remind:${id}` }, client);
    await trunkline.sendKeyedMessage(
      { queueName: totals, messageKey: order.email, messageBody: order },
      client,
    );
  });
}

/** Returns the options of a Consumer for each queue. */
export function workers(trunkline, sendMail) {
  const source = (queueName) => new DatabaseSource(trunkline, queueName);
  const queueMail = (messageBody, client, priority = 0) =>
    trunkline.sendMessage(
      { queueName: mail, messageBody, messageGroupId: mailGroup(messageBody.to), priority },
      client,
    );
  return {
    // The invoice and its mail commit with the delete, so they happen exactly once.
    billing: {
      source: source('billing'),
      transactionalHandler: orderPlaced.handler(async ({ value: order }, client) => {
        await client.query('insert into invoices (order_id) values ($1)', [order.id]);
        const text = `Your invoice for order ${order.id}.`;
        // The customer is waiting for this mail, so it goes before reminders and reports.
        await queueMail({ to: order.email, text }, client, 1);
      }),
    },
    // The queue's limits apply to all processes together.
    mail: {
      source: source('mail'),
      handler: mail.handler(({ value }, { signal }) => sendMail(value, signal)),
    },
    totals: {
      source: source('totals'),
      transactionalHandler: totals.handler(async ({ value }, client) => {
        // Two messages with one key can run at once, so the sum is read only after the row is locked.
        await client.query(
          'insert into customers values ($1, 0) on conflict (email) do update set paid_cents = 0',
          [value.email],
        );
        await client.query(
          `update customers set paid_cents = (select sum(cents) from orders where email = $1 and is_paid)
          where email = $1`,
          [value.email],
        );
      }),
    },
    reports: {
      source: source('reports'),
      async transactionalHandler(_, client) {
        const { rows } = await client.query('select count(*) from orders where not is_paid');
        const text = `Unpaid orders: ${rows[0].count}.`;
        await queueMail({ to: 'owner@example.com', text }, client);
      },
    },
  };
}
