import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFailed } from 'vitest';
import type { TestDatabase } from '../../support/database.ts';
import { untilStatementsWait } from '../../support/locks.ts';
import { call } from '../../support/plain-requests.ts';
import { RecordedClients, whileUsed } from '../../support/recorded-clients.ts';
import { seed, seededRandom } from '../../support/seed.ts';
import { openSession } from '../../support/sessions.ts';
import { useTwoDatabases } from '../../support/two-databases.ts';

/** Everything that stores messages in a FIFO queue that moves: servers, SQL programs and dead letters. */

const { main, second, urls, move, endMoves, create } = useTwoDatabases();

const queue = 'orders.fifo';
const redrivePolicy = JSON.stringify({
  deadLetterTargetArn: `arn:aws:sqs:us-east-1:000000000000:${queue}`,
  maxReceiveCount: 9,
});
const groups = ['a', 'b', 'c', 'd'];

const sent = new Map(groups.map((group) => [group, 0]));
const received = new Map<string, number[]>(groups.map((group) => [group, []]));

const history: string[] = [];

function note(event: string): void {
  history.push(`${Math.round(performance.now())} ms: ${event}`);
}

function printOnFailure(lines: () => string[]): void {
  onTestFailed(() => {
    process.stderr.write(`TEST_SEED=${seed}\n${lines().join('\n')}\n`);
  });
}

const sendInSql = `select trunkline.send_message(
  $1, $2::text, message_group_id => $3, message_deduplication_id => $4
)`;

/** The ways to send a message. Each resolves after the commit. */
const ways = [
  async (number: number, group: string) => {
    const { status } = await call(urls()[number % 2] ?? '', 'SendMessage', {
      QueueUrl: queue,
      MessageBody: `${number}`,
      MessageGroupId: group,
      MessageDeduplicationId: `${group}-${number}`,
    });
    expect(status).toBe(200);
  },
  async (number: number, group: string, { pool }: TestDatabase) => {
    await pool.query(sendInSql, [queue, `${number}`, group, `${group}-${number}`]);
  },
  async (number: number, group: string, { pool }: TestDatabase) => {
    const source = `${group}-${pool === main.pool ? 'main' : 'second'}.fifo`;
    await pool.query(sendInSql, [source, `${number}`, group, `${number}`]);
    await pool.query(
      `select trunkline.dead_letter_message($1, receipt_handle, 'It is wrong.')
      from trunkline.receive_message($1)`,
      [source],
    );
  },
];

/** Sends numbers to a group, each after the one before is committed, in all ways. */
async function sendUntil(isOver: () => boolean, group: string, home: TestDatabase) {
  const random = seededRandom(group);
  while (!isOver()) {
    const number = (sent.get(group) ?? 0) + 1;
    const way = Math.floor(random() * ways.length);
    note(`sending ${group}-${number} in way ${way}`);
    await ways[way]?.(number, group, home);
    sent.set(group, number);
  }
}

async function receiveUntil(isOver: () => boolean, url: string) {
  while (!isOver()) {
    const { output } = await call(url, 'ReceiveMessage', {
      QueueUrl: queue,
      AttributeNames: ['MessageGroupId'],
      MaxNumberOfMessages: 10,
      WaitTimeSeconds: 1,
    });
    const messages = (output['Messages'] ?? []) as {
      Body: string;
      ReceiptHandle: string;
      Attributes: { MessageGroupId: string };
    }[];
    for (const { Body, ReceiptHandle, Attributes } of messages) {
      note(`received ${Attributes.MessageGroupId}-${Body}`);
      received.get(Attributes.MessageGroupId)?.push(Number(Body));
      await call(url, 'DeleteMessage', { QueueUrl: queue, ReceiptHandle });
    }
  }
}

/** Resolves when each group has got so many more messages. */
async function progress(count: number): Promise<void> {
  const goal = Math.max(...sent.values()) + count;
  const fewest = () => Math.min(...sent.values());
  await expect.poll(fewest, { timeout: 60_000 }).toBeGreaterThanOrEqual(goal);
}

function isAllReceived(): boolean {
  return groups.every((group) => (received.get(group)?.length ?? 0) >= (sent.get(group) ?? 0));
}

it('keeps the order in which messages are committed, there and back', async () => {
  printOnFailure(() => history);
  await create(queue);
  for (const [from, home, name] of [
    [main, second, 'second'],
    [second, main, 'main'],
  ] as const) {
    await move(queue, name);
    note(`began the move to ${name}`);
    await home.pool.query(
      `select trunkline.create_queue(name || '-${name}.fifo', json_build_object('FifoQueue', 'true', 'RedrivePolicy', $2::text))
      from unnest($1::text[]) as name`,
      [groups, redrivePolicy],
    );
    let isOver = false;
    const clients = Promise.all([
      ...groups.map((group) => sendUntil(() => isOver, group, home)),
      ...urls().map((url) => receiveUntil(() => isOver && isAllReceived(), url)),
    ]);
    const work = async () => {
      await progress(5);
      await endMoves(from);
      note(`ended the move to ${name}`);
      const detours = 'select from trunkline.queues where detour_id is not null';
      const count = async () => (await home.pool.query(detours)).rowCount;
      await expect.poll(count).toBe(0);
      await progress(5);
      isOver = true;
    };
    await Promise.all([work(), clients]);
  }
  for (const [group, numbers] of received) {
    expect(numbers, group).toEqual(Array.from({ length: sent.get(group) ?? 0 }, (_, i) => i + 1));
  }
});

it('keeps every guarantee of queues that move', async () => {
  const names = [randomUUID(), `${randomUUID()}.fifo`];
  const all = await Promise.all(
    names.map(async (name) => {
      await create(name);
      const clients = new RecordedClients({ name, urls, timeoutSeconds: 20 });
      printOnFailure(() => [name, ...clients.history()]);
      await whileUsed([clients], async () => {
        await clients.progress(40);
        await move(name, 'second');
        await clients.progress(80);
        await endMoves();
        await clients.progress(40);
      });
      return clients;
    }),
  );
  for (const clients of all) {
    expect([...clients.refusals, ...clients.unanswered]).toEqual([]);
    expect(clients.findFaults()).toEqual([]);
  }
  const { rows } = await second.pool.query(
    'select forwards_to, moves_from from trunkline.queues where name = any ($1)',
    [names],
  );
  expect(rows).toEqual(names.map(() => ({ forwards_to: null, moves_from: null })));
});

it('waits for a database that is slow, when no other one has the queue', async () => {
  const name = randomUUID();
  const url = urls()[0] ?? '';
  await main.pool.query('select trunkline.create_queue($1)', [name]);
  const session = await openSession(main);
  await session.query('begin');
  await session.query('lock table trunkline.queues in access exclusive mode');
  const QueueUrl = `${url}/000000000000/${name}`;
  const sending = call(url, 'SendMessage', { QueueUrl, MessageBody: 'a' });
  await untilStatementsWait(main.pool, 'has_detour');
  // Longer than a server waits for a database when another one has the queue.
  await sleep(2_200);
  await session.query('commit');
  expect(await sending).toMatchObject({ status: 200 });
});
