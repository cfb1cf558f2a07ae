import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';

const db = drizzle(process.env.DATABASE_URL);

await db.transaction(async (transaction) => {
  const placed = await transaction.execute(
    sql`insert into orders (customer) values (${'Ada'}) returning id`,
  );
  const body = JSON.stringify({ order: placed.rows[0].id });
  await transaction.execute(
    sql`select trunkline.send(${'orders'}, ${body}, delay_seconds => ${0})`,
  );
});

const received = await db.execute(
  sql`select body, receipt_handle from trunkline.receive_message(${'orders'}, visibility_timeout => ${60})`,
);
const [message] = received.rows;
await db.transaction(async (transaction) => {
  await transaction.execute(
    sql`select trunkline.delete_message(${'orders'}, ${message.receipt_handle})`,
  );
});
process.stdout.write(`acknowledged ${message.body}\n`);

try {
  await db.execute(sql`select trunkline.send(${'missing'}, ${'x'})`);
} catch (error) {
  process.stdout.write(`${error.cause.code}\n`);
}
await db.$client.end();
