import postgres from 'postgres';

const sql = postgres(process.env.DATABASE_URL);

await sql.begin(async (transaction) => {
  const [order] = await transaction`insert into orders (customer) values (${'Ada'}) returning id`;
  await transaction`select trunkline.send(${'orders'}, ${JSON.stringify({ order: order.id })}, delay_seconds => ${0})`;
});

const [message] =
  await sql`select body, receipt_handle from trunkline.receive_message(${'orders'})`;
await sql`select trunkline.delete_message(${'orders'}, ${message.receipt_handle})`;
process.stdout.write(`acknowledged ${message.body}\n`);

try {
  await sql`select trunkline.send(${'missing'}, ${'x'})`;
} catch (error) {
  process.stdout.write(`${error.code}\n`);
}
await sql.end();
