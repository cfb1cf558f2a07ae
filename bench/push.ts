import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { resolve } from 'node:path';
import { Pool } from 'pg';
import { Trunkline } from '../src/client/index.ts';
import type { Benchmark } from './harness/benchmark.ts';
import { startProgram } from './harness/child-process.ts';
import { Comparison } from './harness/comparison.ts';
import { messageBody } from './harness/messages.ts';
import { nodeOfPrograms } from './harness/node.ts';
import { repository } from './harness/paths.ts';

const [pushed, bare] = ['trunkline push', 'bare fetch'];
const concurrency = 10;
const queueName = 'jobs';
const limitPerSecondMs = 30_000;

const fetchLoops = `
  const [url, body, count] = process.argv.slice(1);
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
  console.log('Delivering messages to ' + url + '.');
  let left = Number(count);
  await Promise.all(Array.from({ length: ${concurrency} }, async () => {
    while (left-- > 0) await (await fetch(url, request)).arrayBuffer();
  }));`;

/** `push` against loops of `fetch` calls, each in a process of its own, to an endpoint that responds at once. */
export const push: Benchmark = {
  seconds: 3,
  quickSeconds: 0.1,
  async run(run) {
    const connectionString = await run.postgres.createDatabase('push');
    const pool = new Pool({ connectionString });
    run.closeAtEnd(() => pool.end());
    const trunkline = new Trunkline(pool);
    await trunkline.createQueue({ queueName });
    let arrivalsMs: number[] = [];
    const endpoint = createServer((request, response) => {
      request.resume().on('end', () => {
        response.writeHead(204).end();
        arrivalsMs.push(performance.now());
        endpoint.emit('arrival');
      });
    });
    await once(endpoint.listen(0, '127.0.0.1'), 'listening');
    run.closeAtEnd(async () => endpoint.close().closeAllConnections());
    const url = `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}`;

    const entries = Array.from({ length: 100 }, () => ({ messageBody }));
    const count = entries.length * Math.ceil(run.seconds * 40);
    const comparison = new Comparison(`Requests/s, ${concurrency} at once`, pushed, [bare]);
    for (const name of Array.from({ length: run.rounds }, () => [pushed, bare]).flat()) {
      run.progress(name);
      for (let sent = 0; name === pushed && sent < count; sent += entries.length) {
        await trunkline.sendMessageBatch({ queueName, entries });
      }
      arrivalsMs = [];
      const program = await startProgram(
        {
          command: nodeOfPrograms,
          args:
            name === pushed
              ? [resolve(repository, 'dist/cli/main.js'), 'push', queueName, '--url', url]
              : ['--input-type=module', '--eval', fetchLoops, url, messageBody, String(count)],
          environment: { DATABASE_URL: connectionString },
          readyPattern: /Delivering messages to (http:[\d/.:]+)\./,
        },
        run.closeAtEnd,
      );
      const signal = AbortSignal.timeout(limitPerSecondMs * Math.ceil(run.seconds));
      while (arrivalsMs.length < count) {
        await once(endpoint, 'arrival', { signal });
      }
      await program?.stop();
      // The first quarter is left out, because both processes are still compiling their code then.
      const timed = arrivalsMs.slice(count / 4);
      const durationMs = Number(timed.at(-1)) - Number(timed[0]);
      comparison.record('Standard queue', name, (1000 * (timed.length - 1)) / durationMs);
    }
    return { tables: [comparison.table()], comparisons: [comparison] };
  },
};
