import pg from 'pg';
import { Consumer, Trunkline } from 'trunkline';
import { applyQueues, migrate } from 'trunkline/migrate';
import { createTables, payOrder, placeOrder, queuesFile, workers } from './shop.js';

const url = process.env.DATABASE_URL;
const [command, first, second] = process.argv.slice(2);
const argumentCounts = { work: 0, order: 2, pay: 1 };
if (!url || argumentCounts[command] !== process.argv.length - 3) {
  process.stderr.write('Usage: DATABASE_URL=… node main.js work | order EMAIL CENTS | pay ID\n');
  process.exit(2);
}

const print = (line) => process.stdout.write(`${line}\n`);
const pool = new pg.Pool({ connectionString: url, connectionTimeoutMillis: 10_000 });
// Without a listener, the process exits when the database closes an idle connection.
pool.on('error', (error) => print(`Idle connection lost: ${error.message}`));
const trunkline = new Trunkline(pool);

await migrate(url);
await applyQueues(url, queuesFile);
await createTables({ pool });

if (command === 'order') {
  print(`Placed order ${await placeOrder(trunkline, { email: first, cents: Number(second) })}.`);
} else if (command === 'pay') {
  await payOrder(trunkline, Number(first));
  print(`Paid order ${first}.`);
} else {
  const sendMail = async ({ to, text }) => print(`Mail to ${to}: ${text}`);
  await Promise.all(
    Object.values(workers(trunkline, sendMail)).map((options) =>
      new Consumer({ ...options, stopOnSignals: ['SIGINT', 'SIGTERM'] })
        .on('failed', ({ messageId }, error) => print(`${messageId} failed: ${error.message}`))
        .run(),
    ),
  );
}
await pool.end();
