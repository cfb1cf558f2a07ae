// An application's main job, on an installed package: node job.mjs <package> [<URL of a PostgreSQL server>]

const [, , name, postgresUrl] = process.argv;
const { Trunkline } = await import(name);
const { applyQueues, migrate } = await import(`${name}/migrate`);
const { startTestDatabase } = await import(`${name}/testing`);

const db = await startTestDatabase({ postgresUrl });
try {
  await migrate(db.url);
  process.stdout.write(`${await applyQueues(db.url, { queues: { mail: {} } })}\n`);
  const trunkline = new Trunkline(db.pool);
  const client = await db.pool.connect();
  for (const [messageBody, end] of [
    ['rolled back', 'rollback'],
    ['committed', 'commit'],
  ]) {
    await client.query('begin');
    await trunkline.sendMessage({ queueName: 'mail', messageBody }, client);
    await client.query(end);
  }
  client.release();
  for (const { message, outcome } of await db.drain('mail', async () => {})) {
    process.stdout.write(`${message.body} ${outcome}\n`);
  }
} finally {
  await db.stop();
}
