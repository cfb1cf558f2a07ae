import type { SQS } from '@aws-sdk/client-sqs';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { timed } from '../../support/both-protocols.ts';
import { jsonClient } from '../../support/clients.ts';
import { useDatabase } from '../../support/database.ts';
import { send } from '../../support/fifo-calls.ts';
import { useServer } from '../../support/server.ts';
import { retryLockFor, untilLockIsRetried } from '../../support/server-events.ts';
import { openParty } from '../../support/sessions.ts';

/**
 * An application's transaction has sent to a message group and stays open. The server, with a pool of ten
 * connections, meets many more sends to that group, and goes on with all else.
 */

const database = useDatabase();
const server = useServer(database, { poolSize: 10 });
let client: SQS;
/** A client has 50 sockets; the waiting sends must not keep the others from theirs. */
let waitingClient: SQS;

beforeAll(() => {
  client = jsonClient(server.url);
  waitingClient = jsonClient(server.url);
});
// Waiting sends never give up, so another send that waited behind them would fail its test.
beforeEach(() => retryLockFor('messageGroup', Number.POSITIVE_INFINITY));
afterAll(() => {
  client.destroy();
  waitingClient.destroy();
});

async function createFifoQueue(name: string) {
  const { QueueUrl } = await client.createQueue({
    QueueName: `${name}.fifo`,
    Attributes: { FifoQueue: 'true' },
  });
  const { rows } = await database.pool.query<{ id: string }>(
    'select id from trunkline.queues where name = $1',
    [`${name}.fifo`],
  );
  return { QueueUrl, queueId: String(rows[0]?.id) };
}

function post(QueueUrl: string | undefined, group: string, body: string, sender = client) {
  return sender.sendMessage({
    QueueUrl,
    MessageBody: body,
    MessageGroupId: group,
    MessageDeduplicationId: body,
  });
}

async function takeAll(QueueUrl: string | undefined): Promise<string[]> {
  const bodies: string[] = [];
  for (;;) {
    const { Messages = [] } = await client.receiveMessage({ QueueUrl, MaxNumberOfMessages: 10 });
    if (Messages.length === 0) {
      return bodies;
    }
    bodies.push(...Messages.map(({ Body }) => String(Body)));
    await client.deleteMessageBatch({
      QueueUrl,
      Entries: Messages.map(({ ReceiptHandle }, index) => ({ Id: `${index}`, ReceiptHandle })),
    });
  }
}

describe('A group that an open transaction has sent to', () => {
  it('delays only the sends to a busy group, which stay in order', async () => {
    const { QueueUrl, queueId } = await createFifoQueue('waiting');
    const other = await createFifoQueue('other');
    await post(QueueUrl, 'g', 'committed');
    const ann = await openParty(database);
    await ann.begin();
    await send(ann.client, queueId, 'g', 'first');

    const answered: string[] = [];
    const waiting = Array.from({ length: 30 }, async (_, index) => {
      const { SequenceNumber } = await post(QueueUrl, 'g', `waiting-${index}`, waitingClient);
      answered.push(String(SequenceNumber));
    });
    await Promise.all(
      Array.from({ length: 40 }, (_, index) =>
        post(index % 2 === 0 ? QueueUrl : other.QueueUrl, `h${index % 7}`, `free-${index}`),
      ),
    );
    // Consumers go on too, with this group's committed message among the rest.
    const taken = await takeAll(QueueUrl);
    expect(taken).toHaveLength(21);
    expect(taken).toContain('committed');
    expect(answered).toEqual([]);

    await ann.commit();
    await Promise.all(waiting);
    expect(new Set(answered).size).toBe(30);
    const received = await takeAll(QueueUrl);
    expect(received[0]).toBe('first');
    expect(received).toHaveLength(31);
  });

  it('delays no other send while one of many groups is busy', async () => {
    const { QueueUrl, queueId } = await createFifoQueue('many');
    const ann = await openParty(database);
    await ann.begin();
    const groups = Array.from({ length: 30 }, (_, index) => `g${index}`);
    for (const group of groups) {
      await send(ann.client, queueId, group, `first-${group}`);
    }
    const waiting = groups.map((group) => post(QueueUrl, group, `second-${group}`, waitingClient));
    await Promise.all(
      Array.from({ length: 20 }, (_, index) => post(QueueUrl, 'i', `free-${index}`)),
    );
    await ann.commit();
    await Promise.all(waiting);
    expect(await takeAll(QueueUrl)).toHaveLength(80);
  });

  it('answers all waiting sends of a busy group with a retryable error, when it takes too long', async () => {
    retryLockFor('messageGroup', 500);
    const { QueueUrl, queueId } = await createFifoQueue('time-limit');
    const ann = await openParty(database);
    await ann.begin();
    await send(ann.client, queueId, 'g', 'first');
    const entry = (group: string) => ({
      Id: group,
      MessageBody: `batch-${group}`,
      MessageGroupId: group,
      MessageDeduplicationId: `batch-${group}`,
    });
    const batch = client.sendMessageBatch({ QueueUrl, Entries: ['g', 'h'].map(entry) });
    const { answer, tookMs } = await timed(() =>
      Promise.allSettled(
        Array.from({ length: 3 }, (_, index) => post(QueueUrl, 'g', `late-${index}`)),
      ),
    );
    expect(tookMs).toBeGreaterThanOrEqual(500);
    expect(await batch).toMatchObject({
      Successful: [{ Id: 'h' }],
      Failed: [{ Id: 'g', Code: 'ServiceUnavailable', SenderFault: false }],
    });
    for (const outcome of answer) {
      expect(outcome).toMatchObject({
        status: 'rejected',
        reason: { $metadata: { httpStatusCode: 503 } },
      });
    }
    await ann.commit();
    await Promise.all(answer.map((_, index) => post(QueueUrl, 'g', `late-${index}`)));
    const taken = await takeAll(QueueUrl);
    expect(taken.sort()).toEqual(['batch-h', 'first', 'late-0', 'late-1', 'late-2']);
  });
});

it('keeps the first of two entries with one deduplication id in two groups, though its group is busy', async () => {
  const { QueueUrl, queueId } = await createFifoQueue('first-of-batch');
  const ann = await openParty(database);
  await ann.begin();
  await send(ann.client, queueId, 'g', 'open');
  const retried = untilLockIsRetried('messageGroup');
  const sent = client.sendMessageBatch({
    QueueUrl,
    Entries: ['g', 'h'].map((group) => ({
      Id: group,
      MessageBody: `in ${group}`,
      MessageGroupId: group,
      MessageDeduplicationId: 'same',
    })),
  });
  await retried;
  await ann.commit();
  const { Successful = [] } = await sent;
  expect(new Set(Successful.map(({ MessageId }) => MessageId)).size).toBe(1);
  expect(Successful).toHaveLength(2);
  expect((await takeAll(QueueUrl)).sort()).toEqual(['in g', 'open']);
});

describe('A deduplication id that an open transaction has sent', () => {
  it('delays only the repeats of an uncommitted deduplication id in other groups', async () => {
    const { QueueUrl, queueId } = await createFifoQueue('repeats');
    const ann = await openParty(database);
    await ann.begin();
    const { messageId } = await send(ann.client, queueId, 'g', 'x');
    const repeats = Array.from({ length: 30 }, (_, index) =>
      post(QueueUrl, `h${index}`, 'x', waitingClient),
    );
    await Promise.all(
      Array.from({ length: 20 }, (_, index) => post(QueueUrl, 'i', `free-${index}`)),
    );
    expect(await takeAll(QueueUrl)).toHaveLength(20);
    await ann.commit();
    for (const { MessageId } of await Promise.all(repeats)) {
      expect(MessageId).toBe(messageId);
    }
    expect(await takeAll(QueueUrl)).toEqual(['x']);
  });
});
