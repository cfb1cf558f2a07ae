// A consumer whose process dies on the message "poison". It appends each handler call to a file.
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';

const settings = JSON.parse(process.argv[2]);
const { library, url, queueName, file, isTransactional, killAfterMs, batchSize } = settings;
const { Consumer, DatabaseSource, Trunkline } = await import(library);

async function handler({ body, receiveCount }) {
  appendFileSync(file, `${body.slice(0, 10)} ${receiveCount} ${process.memoryUsage.rss()}\n`);
  if (body === 'poison') {
    if (killAfterMs > 0) {
      await sleep(killAfterMs);
    }
    process.kill(process.pid, 'SIGKILL');
  }
}

async function batchHandler(messages) {
  for (const message of messages) {
    await handler(message);
  }
}

const single = isTransactional ? { transactionalHandler: handler } : { handler };
const batched = isTransactional ? { transactionalBatchHandler: batchHandler } : { batchHandler };

new Consumer({
  source: new DatabaseSource(new Trunkline(new pg.Pool({ connectionString: url })), queueName),
  visibilityTimeout: 600,
  maintenance: false,
  ...(batchSize ? { batchSize, ...batched } : single),
}).start();
// Its parent has gone.
process.stdin.on('end', () => process.exit()).resume();
