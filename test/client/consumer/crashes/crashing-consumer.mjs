// A consumer whose process dies on the message "poison". It appends each handler call to a file.
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';

const { library, url, queueName, file, isTransactional, killAfterMs } = JSON.parse(process.argv[2]);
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

new Consumer({
  source: new DatabaseSource(new Trunkline(new pg.Pool({ connectionString: url })), queueName),
  visibilityTimeout: 600,
  maintenance: false,
  ...(isTransactional ? { transactionalHandler: handler } : { handler }),
}).start();
// Its parent has gone.
process.stdin.on('end', () => process.exit()).resume();
