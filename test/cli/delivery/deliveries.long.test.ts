import { createHash } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../server/embedded/temporary-directory.ts';
import { jsonClient } from '../../support/clients.ts';
import { runCli } from '../../support/command.ts';
import { useDatabase } from '../../support/database.ts';
import { prerequisite } from '../../support/prerequisites.ts';
import { type Program, startProgram } from '../../support/programs.ts';
import { pythonWith } from '../../support/python.ts';
import { useServer } from '../../support/server.ts';
import { StoppablePostgres } from '../../support/stoppable-postgres.ts';
import { numbers, queuesOf, startEndpoint, useDeliveries } from './deliveries.ts';

const { database, fill, stored, emptied, start } = useDeliveries();
const targetDatabase = useDatabase();
const server = useServer(targetDatabase);
const python = pythonWith('flask, moto.server, standardwebhooks');
const hasPython = prerequisite('Flask, moto and standardwebhooks', python !== undefined);
const gunicornPython = pythonWith('flask, gunicorn');
const hasGunicorn = prerequisite('Flask and gunicorn', gunicornPython !== undefined);

/** The messages of a killed process return after 30 seconds. */
const patienceMs = 150_000;
vi.setConfig({ testTimeout: 2 * patienceMs });

function inGroups(groups: number, length: number): string[] {
  return numbers(length).flatMap((place) => numbers(groups).map((group) => `${group}:${place}`));
}

/** The sort is stable, so each group keeps its order. */
function byGroup(bodies: readonly string[]): string[] {
  return bodies.toSorted((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10));
}

/** Ends three processes in the middle of their work, and leaves a fourth to finish it. */
async function interrupt(queueName: string, launch: () => Program): Promise<void> {
  const countLeft = async (): Promise<number> => (await stored(queueName)).length;
  for (const signal of ['SIGKILL', 'SIGTERM', 'SIGKILL'] as const) {
    const before = await countLeft();
    const { child, ended } = launch();
    await expect.poll(countLeft, { timeout: patienceMs, interval: 10 }).toBeLessThan(before - 20);
    child.kill(signal);
    await ended;
  }
  expect(await countLeft()).toBeGreaterThan(0);
  launch();
  await emptied(queueName, patienceMs);
  expect(await stored(`dead-${queueName}`)).toEqual([]);
}

async function startPython(words: string[], environment = {}): Promise<Program & { url: string }> {
  const program = startProgram(python ?? '', ['-u', '-m', ...words, '--port', '0'], {
    environment: { AWS_EC2_METADATA_DISABLED: 'true', ...environment },
  });
  const findUrl = () => /Running on (http:\/\/127\.0\.0\.1:\d+)/.exec(program.output())?.[1];
  await expect.poll(findUrl, { timeout: 60_000 }).toBeDefined();
  return { ...program, url: findUrl() ?? '' };
}

it('pushes every message in order, through kills and an endpoint that fails', async () => {
  const bodies = inGroups(40, 25);
  await fill('pushed.fifo', bodies);
  const { url, requests } = await startEndpoint(async (_, response) => {
    const turn = requests.length % 60;
    await sleep(5);
    if (turn === 0) {
      response.destroy();
    } else {
      response.writeHead({ 20: 500, 40: 429 }[turn] ?? 200, { 'Retry-After': '1' }).end();
    }
  });
  await interrupt('pushed.fifo', () =>
    start(['push', 'pushed.fifo', '--url', url, '--backoff', '1']),
  );
  const withoutRepeats = (all: string[]) => all.filter((body, index) => body !== all[index - 1]);
  expect(withoutRepeats(byGroup(requests.map(({ body }) => body)))).toEqual(byGroup(bodies));
  const accepted = requests.filter((_, index) => (index + 1) % 20 !== 0);
  expect(new Set(accepted.map(({ body }) => body)).size).toBe(bodies.length);
});

async function relayThroughKills(queueName: string, endpoint: string): Promise<void> {
  const bodies = inGroups(40, 12);
  await fill(queueName, bodies);
  const sqs = jsonClient(endpoint);
  onTestFinished(() => sqs.destroy());
  const Attributes = { FifoQueue: 'true' };
  const { QueueUrl = '' } = await sqs.createQueue({ QueueName: queueName, Attributes });
  const to = endpoint + new URL(QueueUrl).pathname;
  await interrupt(queueName, () => start(['relay', queueName, '--to', to]));

  const arrived: string[] = [];
  for (;;) {
    const { Messages = [] } = await sqs.receiveMessage({ QueueUrl, MaxNumberOfMessages: 10 });
    if (Messages.length === 0) {
      break;
    }
    arrived.push(...Messages.map(({ Body = '' }) => Body));
    const Entries = Messages.map(({ MessageId: Id, ReceiptHandle }) => ({ Id, ReceiptHandle }));
    await sqs.deleteMessageBatch({ QueueUrl, Entries });
  }
  expect(byGroup(arrived)).toEqual(byGroup(bodies));
}

it('relays every message to Trunkline once and in order, through kills', async () => {
  await relayThroughKills('to-trunkline.fifo', server.url);
});

it.runIf(hasPython)('relays every message to moto once and in order, through kills', async () => {
  const { url } = await startPython(['moto.server', '--host', '127.0.0.1']);
  await relayThroughKills('to-moto.fifo', url);
});

it('goes on after a restart of the database', async () => {
  const postgres = new StoppablePostgres('main');
  await postgres.start();
  onTestFinished(() => postgres.remove());
  const environment = { DATABASE_URL: postgres.url };
  await runCli(['migrate'], environment);
  const pool = new Pool({ connectionString: postgres.url }).on('error', () => {});
  onTestFinished(() => pool.end());
  const queues = queuesOf({ pool });
  await queues.fill('restart', numbers(1_000));
  const { url, requests } = await startEndpoint((_, response) =>
    sleep(20).then(() => response.end()),
  );
  const { output } = start(['push', 'restart', '--url', url], environment);
  await expect.poll(() => requests.length).toBeGreaterThan(50);
  await postgres.without(() => expect.poll(output).toContain('The database failed a call'));
  await queues.emptied('restart', patienceMs);
  expect(new Set(requests.map(({ body }) => body)).size).toBe(1_000);
});

it.runIf(hasPython)("runs the guide's Flask endpoint, which checks the signature", async () => {
  const guide = resolve(import.meta.dirname, '../../../docs/guides/workers-in-any-language.md');
  const [, code = ''] = /^```python\n(.*?)^```$/ms.exec(await readFile(guide, 'utf8')) ?? [];
  expect(code.split('\n').filter((line) => line !== '')).toHaveLength(10);
  const file = join(await temporaryDirectory(), 'worker.py');
  await writeFile(file, code);
  const secretOf = (byte: number) => ({
    TRUNKLINE_PUSH_SECRET: `whsec_${Buffer.alloc(32, byte).toString('base64')}`,
  });
  const flask = await startPython(['flask', '--app', file, 'run'], secretOf(1));
  await fill('forged', ['{"to": "eve@example.com"}'], { maxReceiveCount: 1 });
  await fill('emails', []);
  await runCli(['send', 'emails', '{"to": "zoë@example.com"}'], { DATABASE_URL: database.url });
  start(['push', 'forged', '--url', `${flask.url}/emails`], secretOf(2));
  start(['push', 'emails', '--url', `${flask.url}/emails`], {
    TRUNKLINE_PUSH_SECRET: [2, 1].map((byte) => secretOf(byte).TRUNKLINE_PUSH_SECRET).join(' '),
  });
  await expect.poll(() => stored('dead-forged')).toHaveLength(1);
  await emptied('emails');
  expect(flask.output().match(/(?<=Sending an email to )\S+/g)).toEqual(['zoë@example.com']);
});

const slowWorker = `
import time
from flask import Flask, request

app = Flask(__name__)

@app.post("/")
def work():
    time.sleep(1)
    print("ran", request.get_data(as_text=True), flush=True)
    return "", 204

print("ready", flush=True)
`;

it.runIf(hasGunicorn)("runs each job once on gunicorn's single worker", async () => {
  const directory = await temporaryDirectory();
  await writeFile(join(directory, 'worker.py'), slowWorker);
  const words = ['-m', 'gunicorn', '--bind', '127.0.0.1:0', '--chdir', directory, 'worker:app'];
  const { output } = startProgram(gunicornPython ?? '', words, {});
  await expect.poll(output, { timeout: 60_000 }).toContain('ready');
  const [url = ''] = /http:\/\/127\.0\.0\.1:\d+/.exec(output()) ?? [];
  await fill('one-worker', numbers(12), { maxReceiveCount: 1 });
  // The last of ten open requests waits nine seconds for the worker.
  start(['push', 'one-worker', '--url', url, '--timeout', '6']);
  await emptied('one-worker', patienceMs);
  expect(await stored('dead-one-worker')).toEqual([]);
  expect(
    output()
      .match(/(?<=^ran )\d+/gm)
      ?.toSorted(),
  ).toEqual(numbers(12).toSorted());
});

it('pauses the relay while the target throttles, and uses no attempt', async () => {
  await fill('throttled', numbers(30), { maxReceiveCount: 1 });
  let isThrottling = true;
  const { url } = await startEndpoint(({ body }, response) => {
    const MD5OfMessageBody = createHash('md5').update(JSON.parse(body).MessageBody).digest('hex');
    const refusal = { __type: 'com.amazonaws.sqs#RequestThrottled', message: 'Slow down.' };
    response.writeHead(isThrottling ? 400 : 200);
    response.end(JSON.stringify(isThrottling ? refusal : { MD5OfMessageBody }));
  });
  const { output } = start(['relay', 'throttled', '--to', `${url}/000000000000/jobs`]);
  // The SDK first retries for up to 16 seconds.
  await expect.poll(output, { timeout: 30_000 }).toMatch(/paused.*Slow down/);
  isThrottling = false;
  await emptied('throttled');
  expect(await stored('dead-throttled')).toEqual([]);
});
