import { once } from 'node:events';
import { describe, expect, it, vi } from 'vitest';
import {
  type ConsumerOptions,
  DatabaseSource,
  HandlerAbortedError,
  type Message,
} from '../../../../src/client/index.ts';
import { startConsumer } from '../../../support/consuming.ts';
import { openParty } from '../../../support/sessions.ts';
import { never, useConsumedQueues } from '../consumed-queues.ts';

const { database, trunkline, openQueue, openWithAttempts, sendToGroups, openOverHttp } =
  useConsumedQueues();

/** Starts a handler that waits for its abort. It takes all the messages at once. */
async function hold(queueName: string, count = 1, options: Partial<ConsumerOptions> = {}) {
  await sendToGroups(queueName, ['a', 'b'].slice(0, count), count);
  const calls: { messages: readonly Message[]; aborted: Promise<HandlerAbortedError> }[] = [];
  const { consumer } = startConsumer({
    source: new DatabaseSource(trunkline, queueName),
    heartbeatIntervalMs: 100,
    maintenance: false,
    concurrency: 1,
    batchSize: count,
    async batchHandler(messages: readonly Message[], { signal }: { signal: AbortSignal }) {
      const aborted = once(signal, 'abort').then(() => signal.reason);
      calls.push({ messages, aborted });
      throw await aborted;
    },
    ...options,
  } as ConsumerOptions);
  const { messages, aborted } = await vi.waitUntil(() => calls[0], 20_000);
  return { consumer, messages, aborted, message: messages[0] as Message };
}

/** Returns the open transaction of the cancel. */
async function beginCancel(queueName: string, messages: readonly Message[]) {
  const messageIds = messages.map(({ messageId }) => messageId);
  const session = await openParty(database);
  await session.begin();
  // A heartbeat may hold the messages for a moment.
  await vi.waitUntil(async () => {
    const results = await trunkline.cancelMessages({ queueName, messageIds }, session.client);
    return results.every(({ outcome }) => outcome !== 'locked');
  }, 20_000);
  return session;
}

async function cancel(queueName: string, messages: readonly Message[]): Promise<void> {
  await (await beginCancel(queueName, messages)).commit();
}

const lost = (wasRemoved: boolean) => ({ reason: 'message lost', wasRemoved });

describe.each([{}, { FifoQueue: true }])('on a queue with %j', (type) => {
  it('is true after a cancel', async () => {
    const queueName = await openQueue(type);
    const { messages, aborted } = await hold(queueName);
    await cancel(queueName, messages);
    expect(await aborted).toMatchObject(lost(true));
  });

  it('is true after a purge', async () => {
    const queueName = await openQueue(type);
    const { aborted } = await hold(queueName);
    await trunkline.purgeQueue({ queueName });
    expect(await aborted).toMatchObject(lost(true));
  });

  it('is false after a move, which gives the message a new ID', async () => {
    const [queueName, parked] = [await openQueue(type), await openQueue(type)];
    const { aborted } = await hold(queueName);
    const move = `
      select trunkline._move_selected_messages(source, target, array[message.id], true) as outcomes
      from trunkline.queues as source, trunkline.queues as target, trunkline.messages as message
      where source.name = $1 and target.name = $2 and message.queue_id = source.id`;
    // A heartbeat may hold the message for a moment.
    await expect
      .poll(async () => (await database.pool.query(move, [queueName, parked])).rows)
      .toEqual([{ outcomes: ['done'] }]);
    expect(await aborted).toMatchObject(lost(false));
  });

  it.each([1, 2])('is false if someone else fails the first of %i attempts', async (attempts) => {
    const queueName = await openWithAttempts(attempts, type);
    const { message, aborted } = await hold(queueName);
    const { receiptHandle } = message;
    await trunkline.failMessage({ queueName, receiptHandle, error: 'a', retryInSeconds: 600 });
    expect(await aborted).toMatchObject(lost(false));
  });
});

it('is false if the timeout ends during a cancel, which may still roll back', async () => {
  const queueName = await openQueue();
  const { messages, aborted } = await hold(queueName, 1, { visibilityTimeout: 1 });
  const session = await beginCancel(queueName, messages);
  expect(await aborted).toMatchObject(lost(false));
  await session.rollback();
});

it('is false after a stop', async () => {
  const { consumer, aborted } = await hold(await openQueue());
  await consumer.stop();
  expect(await aborted).toMatchObject({ reason: 'consumer stopped', wasRemoved: false });
});

it.each([1, 2])('tells a batch of two whether both are gone, with %i canceled', async (count) => {
  const queueName = await openQueue();
  const { messages, aborted } = await hold(queueName, 2);
  await cancel(queueName, messages.slice(0, count));
  expect(await aborted).toMatchObject(lost(count === 2));
});

it.each([
  ['is reached over HTTP', openOverHttp],
  [
    'does not answer',
    (queueName: string) =>
      Object.assign(new DatabaseSource(trunkline, queueName), { findRemoved: never }),
  ],
])('is false, and the handler is still aborted, if the source %s', async (_, open) => {
  const queueName = await openQueue();
  const { messages, aborted } = await hold(queueName, 1, { source: open(queueName) });
  await cancel(queueName, messages);
  expect(await aborted).toMatchObject(lost(false));
});

it('does not change how errors compare or print', () => {
  const removed = new HandlerAbortedError('message lost', { wasRemoved: true });
  expect(removed).toEqual(new HandlerAbortedError('message lost'));
  expect({ ...removed }).toEqual({ name: 'HandlerAbortedError', reason: 'message lost' });
});
