import { Consumer, Trunkline } from 'trunkline';
import { applyQueues, migrate } from 'trunkline/migrate';
import { databaseUrl, openPool } from './database.js';
import { createTables, payOrder, placeOrder, queuesFile, workers } from './shop.js';

const url = databaseUrl();
const [command, first, second] = process.argv.slice(2);
const argumentCounts = { work: 0, order: 2, pay: 1 };
if (!url || argumentCounts[command] !== process.argv.length - 3) {
  process.stderr.write('Usage: DATABASE_URL=… node main.js work | order EMAIL CENTS | pay ID\n');
  process.exit(2);
}

const print = (line) => process.stdout.write(`${line}\n`);
const pool = openPool();
const trunkline = new Trunkline(pool);

/** Posts a mail to the service at MAIL_URL, or else prints it. */
async function sendMail(mail, signal) {
  if (!process.env.MAIL_URL) {
    print(`Mail to ${mail.to}: ${mail.text}`);
    return;
  }
  const response = await fetch(process.env.MAIL_URL, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(mail),
    signal,
  });
  await response.body?.cancel();
  if (!response.ok) {
    throw new Error(`The mail service responded with ${response.status}.`);
  }
}

await migrate(url);
await applyQueues(url, queuesFile);
await createTables({ pool });

if (command === 'order') {
  print(`Placed order ${await placeOrder(trunkline, { email: first, cents: Number(second) })}.`);
} else if (command === 'pay') {
  await payOrder(trunkline, Number(first));
  print(`Paid order ${first}.`);
} else {
  await Promise.all(
    Object.values(workers(trunkline, sendMail)).map((options) =>
      new Consumer({ ...options, stopOnSignals: ['SIGINT', 'SIGTERM'] }).run(),
    ),
  );
}
await pool.end();
