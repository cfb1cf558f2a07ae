// A Worker of the jobs that its argument declares. It prints each start, and each value says how its handler goes on.
import { writeSync } from 'node:fs';
import pg from 'pg';

const { library, url, attemptsByName } = JSON.parse(process.argv[2]);
const { Trunkline, Worker } = await import(library);
const trunkline = new Trunkline(new pg.Pool({ connectionString: url }));

async function handler({ value, receiveCount }) {
  writeSync(1, `${value.name} ${receiveCount}\n`);
  if (receiveCount <= value.failures) {
    throw new Error('The service is down.');
  } else if (value.end === 'kill') {
    process.kill(process.pid, 'SIGKILL');
  } else if (value.end === 'never') {
    await new Promise(() => {});
  }
}

const jobs = Object.entries(attemptsByName).map(([name, attempts]) =>
  trunkline.defineJob(name, {
    attempts,
    backoff: () => 0,
    visibilityTimeout: 600,
    handler,
    onFailed: ({ value, error }) => writeSync(1, `${value.name} failed with ${error}\n`),
  }),
);
new Worker(jobs, { maintenance: false }).on('failed', () => {}).start();
// Its parent has gone.
process.stdin.on('end', () => process.exit()).resume();
