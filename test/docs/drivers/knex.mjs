import createKnex from 'knex';

const knex = createKnex({ client: 'pg', connection: process.env.DATABASE_URL });

await knex.transaction(async (transaction) => {
  const [order] = await transaction('orders').insert({ customer: 'Ada' }).returning('id');
  await transaction.raw('select trunkline.send(?, ?, delay_seconds => ?)', [
    'orders',
    JSON.stringify({ order: order.id }),
    0,
  ]);
});

const received = await knex.raw(
  'select body, receipt_handle from trunkline.receive_message(?, visibility_timeout => ?)',
  ['orders', 60],
);
const [message] = received.rows;
await knex.transaction(async (transaction) => {
  await transaction.raw('select trunkline.delete_message(?, ?)', [
    'orders',
    message.receipt_handle,
  ]);
});
process.stdout.write(`acknowledged ${message.body}\n`);

try {
  await knex.raw('select trunkline.send(?, ?)', ['missing', 'x']);
} catch (error) {
  process.stdout.write(`${error.code}\n`);
}
await knex.destroy();
