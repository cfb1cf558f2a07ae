import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { runCli } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { until } from '../support/server-events.ts';

vi.setConfig({ testTimeout: 120_000 });

const database = useDatabase();
const { pool } = database;
const trunkline = new Trunkline(pool);

const limits = (...words: string[]) => runCli(['limits', ...words], { DATABASE_URL: database.url });

async function startProvider(respond: (mail: string, response: ServerResponse) => unknown) {
  const server = createServer(async (request, response) => respond(await text(request), response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close().closeAllConnections();
  });
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function startMailer(queueName: string, providerUrl: string) {
  const file = join(import.meta.dirname, 'mailer.mjs');
  const child = spawn(process.execPath, [file, database.url, queueName, providerUrl]);
  const closed = once(child, 'close');
  const kill = async () => {
    child.kill('SIGKILL');
    await closed;
  };
  onTestFinished(kill);
  return kill;
}

async function sendMails(queueName: string, count: number): Promise<void> {
  const entries = Array.from({ length: count }, (_, index) => ({ messageBody: `${index}` }));
  await trunkline.sendMessageBatch({ queueName, entries });
}

it('sends 40 mails from three processes to a provider that allows five a second', async () => {
  const queueName = 'mail';
  await trunkline.createQueue({ queueName: 'dead' });
  const deadLetterTargetArn = 'arn:aws:sqs:us-east-1:000000000000:dead';
  await trunkline.createQueue({
    queueName,
    attributes: {
      RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 1 },
      VisibilityTimeout: 600,
    },
  });
  expect((await limits(queueName, '--max-per-second', '5')).output).toBe(
    'In flight:  no limit\nPer second: 5\nPer group:  no limit\n',
  );
  await sendMails(queueName, 40);

  // The provider goes by the time of each receive, so that a slow machine cannot bunch the requests.
  const accepted = new Map<string, number>();
  let refused = 0;
  const providerUrl = await startProvider(async (mail, response) => {
    const { rows } = await pool.query(
      'select floor(extract(epoch from received_at))::float8 as second from trunkline.messages where body = $1',
      [mail],
    );
    if ([...accepted.values()].filter((second) => second === rows[0].second).length >= 5) {
      refused += 1;
      response.writeHead(429);
    } else {
      accepted.set(mail, rows[0].second);
    }
    response.end();
  });
  for (let count = 0; count < 3; count += 1) {
    startMailer(queueName, providerUrl);
  }

  await until(() => accepted.size + refused >= 40);
  expect([accepted.size, refused]).toEqual([40, 0]);
  await until(async () => (await pool.query('select from trunkline.messages')).rowCount === 0);
});

it('returns the slots of a killed consumer when their timeout ends, and no sooner', async () => {
  const queueName = 'crashing';
  await trunkline.createQueue({ queueName, attributes: { VisibilityTimeout: 600 } });
  await limits(queueName, '--max-in-flight', '2');
  await sendMails(queueName, 6);
  const hanging: string[] = [];
  const kill = startMailer(queueName, await startProvider((mail) => hanging.push(mail)));
  await until(() => hanging.length >= 2);
  await kill();

  const sent = new Set<string>();
  startMailer(queueName, await startProvider((mail, response) => sent.add(mail) && response.end()));
  expect(await trunkline.receiveMessages({ queueName })).toEqual([]);
  expect([hanging.length, sent.size]).toEqual([2, 0]);
  await pool.query(
    `update trunkline.messages set visible_at = clock_timestamp() + interval '1 second' where receive_count > 0`,
  );
  await until(() => sent.size === 6);
});

it('removes a limit with "off", and rejects what is not a number', async () => {
  await trunkline.createQueue({ queueName: 'cli' });
  await trunkline.setQueueLimits({ queueName: 'cli', maxInFlight: 3, maxPerSecond: 0.5 });
  expect(await limits('cli', '--max-per-second', 'fast')).toMatchObject({ exitCode: 1 });
  expect(JSON.parse((await limits('cli', '--max-in-flight', 'off', '--json')).output)).toEqual({
    queueName: 'cli',
    maxInFlight: null,
    maxInFlightPerGroup: null,
    maxPerSecond: 0.5,
  });
});
