import { describe, expect, it } from 'vitest';
import { numbered, useConsumedQueues } from './consumed-queues.ts';

const { database, trunkline, openWithAttempts, send, counts } = useConsumedQueues();

/** Receives as a consumer does while a message from a crash is running. */
async function receive(queueName: string, mode: string, limit = 3) {
  const { rows } = await database.pool.query(
    `select body, report from trunkline._receive_messages_for_consumer($1, '{}', $2, $2, 600, $3, true)`,
    [queueName, limit, mode],
  );
  const report = JSON.parse(rows.pop().report);
  return { ...report, bodies: rows.map(({ body }) => body).toSorted() };
}

async function open({ isFifo = false, ...limits }) {
  const queueName = await openWithAttempts(2, isFifo ? { FifoQueue: true } : {});
  await trunkline.setQueueLimits({ queueName, maxPerSecond: null, ...limits });
  return queueName;
}

const interrupt = (queueName: string) =>
  trunkline.receiveMessages({ queueName, maxNumberOfMessages: 1_000, visibilityTimeout: 0 });

async function fail(queueName: string) {
  const messages = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 });
  for (const { receiptHandle } of messages) {
    await trunkline.failMessage({ queueName, receiptHandle, error: 'No.', retryInSeconds: 0 });
  }
}

/** The group of each message is its body up to the first space. */
const sendToGroups = (queueName: string, bodies: string[]) =>
  trunkline.sendMessageBatch({
    queueName,
    entries: bodies.map((messageBody) => ({
      messageBody,
      messageGroupId: messageBody.split(' ')[0] as string,
      ...(queueName.endsWith('.fifo') && { messageDeduplicationId: messageBody.replace(' ', '-') }),
    })),
  });

describe.each(['single passing', 'batch passing'])('A receive in the mode %s', (mode) => {
  it.each([{}, { isFifo: true }, { maxInFlightPerGroup: 1 }, { maxInFlight: 50 }])(
    'leaves last attempts as they are, and takes what is behind them, with %o',
    async (options) => {
      const queueName = await open(options);
      await sendToGroups(queueName, numbered(40));
      await interrupt(queueName);
      await sendToGroups(queueName, ['a', 'b', 'c']);
      await sendToGroups(queueName, ['d']);
      for (const bodies of [['a', 'b', 'c'], ['d'], []]) {
        expect(await receive(queueName, mode)).toMatchObject({
          bodies,
          hasMore: true,
          waitUntil: null,
          lastAttempts: { isInterrupted: true },
        });
      }
      expect((await interrupt(queueName)).map(({ receiveCount }) => receiveCount)).toEqual(
        Array(40).fill(2),
      );
    },
  );

  it.each([{ isFifo: true }, { maxInFlightPerGroup: 1 }])(
    'takes nothing of a waiting or running group, with %o',
    async (options) => {
      const queueName = await open(options);
      await sendToGroups(queueName, ['a 1']);
      await fail(queueName);
      for (const body of ['a 2', 'b 1', 'b 2']) {
        await sendToGroups(queueName, [body]);
      }
      expect((await receive(queueName, mode)).bodies).toEqual(['b 1']);
      expect((await receive(queueName, mode)).bodies).toEqual([]);
      expect((await receive(queueName, 'single')).waitUntil).toBe('ended');
      expect((await interrupt(queueName))[0]?.body).toBe('a 1');
    },
  );
});

it.each([
  { isFifo: false, end: fail, inFlight: 4 },
  { isFifo: true, end: fail, inFlight: 4 },
  { isFifo: false, end: interrupt, inFlight: 3 },
  { isFifo: true, end: interrupt, inFlight: 3 },
])(
  'fills $inFlight of 4 slots behind 10 last attempts after $end (FIFO: $isFifo)',
  async ({ isFifo, end, inFlight }) => {
    const queueName = await open({ isFifo });
    await sendToGroups(queueName, numbered(10));
    await end(queueName);
    await trunkline.setQueueLimits({ queueName, maxInFlight: 4 });
    await sendToGroups(queueName, [...'abcdefgh']);
    for (const _ of numbered(3)) {
      await receive(queueName, 'single passing');
    }
    expect(await counts(queueName)).toMatchObject({ inFlight });
    await Promise.all(numbered(5).map(() => receive(queueName, 'single passing')));
    expect((await counts(queueName)).inFlight).toBeLessThanOrEqual(4);
  },
);

it('counts what it takes against the rate', async () => {
  const queueName = await open({});
  await send(queueName, ['last']);
  await fail(queueName);
  await trunkline.setQueueLimits({ queueName, maxPerSecond: 0.01 });
  await send(queueName, ['a', 'b']);
  expect((await receive(queueName, 'single passing')).bodies).toHaveLength(1);
  expect((await receive(queueName, 'single passing')).bodies).toEqual([]);
});

it('looks at no more than 1,000 messages', async () => {
  const queueName = await openWithAttempts(2);
  await send(queueName, numbered(1_000));
  await interrupt(queueName);
  await send(queueName, ['behind']);
  expect(await receive(queueName, 'single passing')).toMatchObject({
    bodies: [],
    hasMore: true,
  });
});

it.each([
  { history: [], isInterrupted: false },
  { history: [interrupt], isInterrupted: true },
  { history: [interrupt, fail], isInterrupted: false },
  { history: [fail, interrupt], isInterrupted: true },
])('describes a last attempt after $history', async ({ history, isInterrupted }) => {
  const maxReceiveCount = history.length + 1;
  const queueName = await openWithAttempts(maxReceiveCount);
  await send(queueName, ['last']);
  for (const step of history) {
    await step(queueName);
  }
  expect((await receive(queueName, 'single')).lastAttempts).toEqual({
    isInterrupted,
    maxReceiveCount,
  });
});
