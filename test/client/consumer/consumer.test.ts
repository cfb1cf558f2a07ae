import { describe, expect, it, vi } from 'vitest';
import {
  Consumer,
  type Message,
  type MessageSource,
  type SqsClient,
  SqsSource,
} from '../../../src/client/index.ts';
import { queryClient } from '../../support/clients.ts';
import { gate, startConsumer } from '../../support/consuming.ts';
import { useConsumedQueues } from './consumed-queues.ts';

const { database, server, trunkline, openQueue, send, untilEmpty, sources } = useConsumedQueues();

describe.each(sources)('A consumer over $name', ({ open }) => {
  it('hands messages to the handler, some at a time, and deletes each', async () => {
    const queueName = await openQueue();
    const bodies = Array.from({ length: 60 }, (_, index) => `message ${index}`);
    await send(queueName, bodies);
    const handled: string[] = [];
    const full = gate();
    let atWork = 0;
    let maxAtWork = 0;
    const { errors } = startConsumer({
      source: open(queueName),
      concurrency: 7,
      async handler({ body }) {
        atWork += 1;
        maxAtWork = Math.max(maxAtWork, atWork);
        if (atWork === 7) {
          full.open();
        }
        await full.opened;
        atWork -= 1;
        handled.push(body);
      },
    });
    await untilEmpty(queueName);
    expect(handled.toSorted()).toEqual(bodies.toSorted());
    expect(maxAtWork).toBe(7);
    expect(errors).toEqual([]);
  });

  it('deletes messages together whose handlers end together', async () => {
    const queueName = await openQueue();
    await send(queueName, ['1', '2', '3', '4', '5']);
    const source = open(queueName);
    const deletes = vi.spyOn(source, 'delete');
    startConsumer({ source, handler: async () => {} });
    await untilEmpty(queueName);
    expect(deletes.mock.calls.map(([messages]) => messages.length)).toEqual([5]);
  });

  it('gives the handler every field of the message', async () => {
    const queueName = await openQueue();
    const messageAttributes = {
      text: { dataType: 'String', stringValue: 'Grüße' },
      bytes: { dataType: 'Binary', binaryValue: Uint8Array.of(0, 255) },
    };
    const sent = await trunkline.sendMessage({ queueName, messageBody: 'body', messageAttributes });
    const received = await new Promise<Message>((resolve) => {
      startConsumer({ source: open(queueName), handler: async (message) => resolve(message) });
    });
    expect(received).toMatchObject({
      messageId: sent.messageId,
      body: 'body',
      messageAttributes,
      receiveCount: 1,
      sequenceNumber: undefined,
    });
    expect(Math.abs(received.sentAt.getTime() - Date.now())).toBeLessThan(60_000);
  });

  it('makes a failed message visible again after the backoff, and deletes the others', async () => {
    const queueName = await openQueue();
    await send(queueName, ['good', 'bad']);
    const failure = new Error('bad luck');
    const backoff = vi.fn(() => 0);
    const { consumer, history, saw } = startConsumer({
      source: open(queueName),
      backoff,
      async handler({ body, receiveCount }) {
        if (body === 'bad' && receiveCount < 3) {
          throw failure;
        }
      },
    });
    const failed: unknown[] = [];
    consumer.on('failed', (_message, error) => failed.push(error));
    await saw('deleted bad');
    await saw('deleted good');
    expect(history.filter((entry) => entry.endsWith('bad'))).toEqual([
      'failed bad',
      'failed bad',
      'handled bad',
      'deleted bad',
    ]);
    expect(backoff.mock.calls).toEqual([
      [1, failure],
      [2, failure],
    ]);
    expect(failed).toEqual([failure, failure]);
  });

  it('leaves a failed message hidden for the backoff', async () => {
    const queueName = await openQueue();
    await send(queueName, ['bad']);
    const { consumer, saw } = startConsumer({
      source: open(queueName),
      backoff: () => 600,
      handler: () => Promise.reject(new Error('no')),
    });
    await saw('failed bad');
    await consumer.stop();
    const { rows } = await database.pool.query<{ seconds: number }>(
      `select extract(epoch from visible_at - clock_timestamp())::float as seconds
      from trunkline.messages where body = 'bad' and receive_count = 1 order by id desc limit 1`,
    );
    expect(rows[0]?.seconds).toBeGreaterThan(590);
  });

  it('extends the visibility timeout while a handler runs', async () => {
    const queueName = await openQueue();
    await send(queueName, [queueName]);
    const finish = gate();
    const { saw } = startConsumer({
      source: open(queueName),
      heartbeatIntervalMs: 100,
      handler: () => finish.opened,
    });
    const extended = `select from trunkline.messages where body = $1 and visible_at > received_at + '30.2 s'`;
    await expect
      .poll(async () => (await database.pool.query(extended, [queueName])).rowCount)
      .toBe(1);
    finish.open();
    await saw(`deleted ${queueName}`);
  });

  it('aborts the handler of a message that is gone', async () => {
    const queueName = await openQueue();
    await send(queueName, ['taken']);
    const { history, saw } = startConsumer({
      source: open(queueName),
      heartbeatIntervalMs: 100,
      async handler({ receiptHandle }, { signal }) {
        await trunkline.deleteMessage({ queueName, receiptHandle });
        signal.throwIfAborted();
        await new Promise((_resolve, reject) => {
          signal.addEventListener('abort', () => reject(signal.reason));
        });
      },
    });
    await saw('stale taken');
    expect(history).toEqual(['stale taken']);
  });

  it('handles the messages of a FIFO group one after another, and groups side by side', async () => {
    const queueName = await openQueue({ FifoQueue: true });
    await send(queueName, ['1', '2', '3'], 'a');
    await send(queueName, ['1', '2', '3'], 'b');
    const begun: string[] = [];
    const both = gate();
    const { errors } = startConsumer({
      source: open(queueName),
      async handler({ messageGroupId, body }) {
        begun.push(`${messageGroupId}${body}`);
        if (begun.length === 2) {
          both.open();
        }
        await both.opened;
      },
    });
    await untilEmpty(queueName);
    expect(begun.slice(0, 2).toSorted()).toEqual(['a1', 'b1']);
    expect(begun.filter((name) => name.startsWith('a'))).toEqual(['a1', 'a2', 'a3']);
    expect(begun.filter((name) => name.startsWith('b'))).toEqual(['b1', 'b2', 'b3']);
    expect(errors).toEqual([]);
  });

  it('retries a failed FIFO message before the rest of its group', async () => {
    const queueName = await openQueue({ FifoQueue: true });
    await send(queueName, ['1', '2', '3'], 'group');
    const { history, saw } = startConsumer({
      source: open(queueName),
      async handler({ body, receiveCount }) {
        if (body === '2' && receiveCount === 1) {
          throw new Error('not yet');
        }
      },
    });
    await saw('deleted 3');
    expect(history).toEqual([
      'handled 1',
      'deleted 1',
      'failed 2',
      'handled 2',
      'deleted 2',
      'handled 3',
      'deleted 3',
    ]);
  });
});

it('reads system attributes through an SDK that predates MessageSystemAttributeNames', async () => {
  const queueName = await openQueue({ FifoQueue: true });
  await send(queueName, ['1'], 'group');
  const client: SqsClient = queryClient(server.url);
  const source = new SqsSource(client, `${server.url}/000000000000/${queueName}`);
  const received = await new Promise<Message>((resolve) => {
    startConsumer({ source, handler: async (message) => resolve(message) });
  });
  expect(received).toMatchObject({ messageGroupId: 'group', sequenceNumber: expect.any(String) });
});

it('refuses a custom source that has no queue name', () => {
  const source = { receiveLimit: 10, receive: async () => [] } as unknown as MessageSource;
  expect(() => new Consumer({ source, async handler() {} })).toThrow('needs a queueName');
});
