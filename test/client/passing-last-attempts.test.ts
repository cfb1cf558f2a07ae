import { describe, expect, it } from 'vitest';
import type { Message } from '../../src/client/index.ts';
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
  const [{ receiptHandle }] = (await trunkline.receiveMessages({ queueName })) as [Message];
  await trunkline.failMessage({ queueName, receiptHandle, error: 'No.', retryInSeconds: 0 });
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
  it.each([{}, { isFifo: true }, { maxInFlightPerGroup: 1 }, { maxInFlight: 100 }])(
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
          lastAttempts: { interruptions: 1, passed: 40 },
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

it('stays within the limit on messages in flight', async () => {
  const queueName = await open({ maxInFlight: 4 });
  await send(queueName, ['last']);
  await fail(queueName);
  await send(queueName, numbered(20));
  await Promise.all(numbered(5).map(() => receive(queueName, 'single passing')));
  expect((await counts(queueName)).inFlight).toBeOneOf([3, 4]);
});

it('looks at no more than 1,000 messages', async () => {
  const queueName = await openWithAttempts(2);
  await send(queueName, numbered(1_000));
  await interrupt(queueName);
  await send(queueName, ['behind']);
  expect(await receive(queueName, 'single passing')).toMatchObject({
    bodies: [],
    lastAttempts: { passed: 1_000 },
  });
});

it.each([
  { history: [], interruptions: 0, canPass: false },
  { history: [fail], interruptions: 0 },
  { history: [interrupt], interruptions: 1 },
  { history: [interrupt, fail], interruptions: 0 },
  { history: [fail, fail, interrupt], interruptions: 1 },
  { history: [fail, interrupt, interrupt], interruptions: 2 },
])(
  'reports $interruptions interruptions after $history',
  async ({ history, interruptions, canPass = true }) => {
    const queueName = await openWithAttempts(history.length + 1);
    await send(queueName, ['last']);
    for (const step of history) {
      await step(queueName);
    }
    expect((await receive(queueName, 'single')).lastAttempts).toEqual({
      interruptions,
      canPass,
      passed: 0,
    });
  },
);
