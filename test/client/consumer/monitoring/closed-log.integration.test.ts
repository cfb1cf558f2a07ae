import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { numbered, useConsumedQueues } from '../consumed-queues.ts';

const { database, openQueue, send } = useConsumedQueues();

/** Fails five messages, one at a time. With a listener for `failed`, only the warnings about the backoff are left. */
const program = `
  import pg from 'pg';
  import { Consumer, DatabaseSource, Trunkline } from '${new URL('../../../../src/client/index.ts', import.meta.url)}';
  const [connectionString, queueName, kind] = process.argv.slice(1);
  const pool = new pg.Pool({ connectionString });
  let calls = 0;
  const consumer = new Consumer({
    source: new DatabaseSource(new Trunkline(pool), queueName),
    concurrency: 1,
    backoff: () => (kind === 'warnings' ? JSON.parse('') : 600),
    async handler() {
      if (++calls === 5) consumer.stop();
      throw new Error('No');
    },
  });
  if (kind === 'warnings') consumer.on('failed', () => {});
  await consumer.run();
  await pool.end();`;

it.each(['failures', 'warnings'])('outlasts the reader of its %s', async (kind) => {
  const queueName = await openQueue();
  await send(queueName, numbered(5));
  const words = ['--input-type=module', '--eval', program, database.url, queueName, kind];
  const child = spawn(process.execPath, words, { stdio: ['ignore', 'ignore', 'pipe'] });
  onTestFinished(() => void child.kill());
  child.stderr.destroy();
  expect(await once(child, 'exit')).toEqual([0, null]);
});
