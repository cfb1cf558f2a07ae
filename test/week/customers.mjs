import { setTimeout as sleep } from 'node:timers/promises';
import { Trunkline } from 'trunkline';

// The shop's web process: it places and pays orders until SIGTERM. The test copies it into the shop.
const { openPool } = await import(new URL('database.js', import.meta.url));
const { payOrder, placeOrder } = await import(new URL('shop.js', import.meta.url));

const pool = openPool();
const trunkline = new Trunkline(pool);
let isOpen = true;
process.on('SIGTERM', () => {
  isOpen = false;
});

for (let count = 0; isOpen; count += 1) {
  try {
    const id = await placeOrder(trunkline, {
      email: `buyer@${count % 20}.example.com`,
      cents: 100,
    });
    await payOrder(trunkline, id);
  } catch {
    // The customer sees an error page. The test checks that the books still balance.
  }
  // The shop sends at most five mails a second.
  await sleep(300);
}
await pool.end();
