import { once } from 'node:events';
import { Pool } from 'pg';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  Consumer,
  DatabaseSource,
  exponentialBackoff,
  Trunkline,
  TrunklineError,
} from '../../../../src/client/index.ts';
import { gate, startConsumer } from '../../../support/consuming.ts';
import { never, numbered, useConsumedQueues } from '../consumed-queues.ts';

const { database, trunkline, openQueue, send, counts } = useConsumedQueues();

describe('A consumer', () => {
  it('goes on after failed receives, and reports them', async () => {
    const queueName = await openQueue();
    await send(queueName, ['message']);
    const real = new DatabaseSource(trunkline, queueName);
    let failures = 2;
    const { errors, saw } = startConsumer({
      source: {
        queueName,
        receiveLimit: 10,
        async receive(request) {
          failures -= 1;
          if (failures >= 0) {
            throw new Error('no database');
          }
          return await real.receive(request);
        },
        delete: (messages) => real.delete(messages),
        deadLetter: (message, reason) => real.deadLetter(message, reason),
        changeVisibility: (changes) => real.changeVisibility(changes),
      },
      handler: async () => {},
    });
    await saw('deleted message');
    expect(errors).toEqual([new Error('no database'), new Error('no database')]);
  });

  it('retries a failed delete, so that the message is not handled twice', async () => {
    const queueName = await openQueue();
    await send(queueName, ['message']);
    const real = new DatabaseSource(trunkline, queueName);
    let failures = 1;
    const { history, saw } = startConsumer({
      source: {
        queueName,
        receiveLimit: 10,
        receive: (request) => real.receive(request),
        async delete(messages) {
          failures -= 1;
          if (failures >= 0) {
            throw new Error('no database');
          }
          return await real.delete(messages);
        },
        deadLetter: (message, reason) => real.deadLetter(message, reason),
        changeVisibility: (changes) => real.changeVisibility(changes),
      },
      handler: async () => {},
    });
    await saw('deleted message');
    expect(history).toEqual(['handled message', 'deleted message']);
  });

  it.each([
    {
      what: 'throws',
      backoff: () => {
        throw new Error('no idea');
      },
      reported: 'no idea',
    },
    { what: 'answers no number', backoff: () => Number.NaN, reported: 'backoff must return' },
  ])('survives a backoff that $what', async ({ backoff, reported }) => {
    const queueName = await openQueue();
    await send(queueName, ['message']);
    const { errors, saw, consumer } = startConsumer({
      source: new DatabaseSource(trunkline, queueName),
      visibilityTimeout: 600,
      backoff,
      handler: () => Promise.reject(new Error('no')),
    });
    await saw('failed message');
    await consumer.stop();
    expect(errors).toEqual([
      expect.objectContaining({ message: expect.stringContaining(reported) }),
    ]);
    expect(await counts(queueName)).toEqual({ visible: 0, inFlight: 1 });
  });

  it('does not count an error that a listener throws as a failure of the message', async () => {
    const queueName = await openQueue();
    await send(queueName, ['message']);
    const thrown = new Promise((resolve) => {
      const before = process.listeners('uncaughtException');
      process.removeAllListeners('uncaughtException');
      process.once('uncaughtException', (error) => {
        for (const listener of before) {
          process.on('uncaughtException', listener);
        }
        resolve(error);
      });
    });
    const { consumer, saw, history } = startConsumer({
      source: new DatabaseSource(trunkline, queueName),
      handler: async () => {},
    });
    consumer.on('handled', () => {
      throw new Error('bad listener');
    });
    await saw('deleted message');
    expect(await thrown).toEqual(new Error('bad listener'));
    expect(history).toEqual(['handled message', 'deleted message']);
  });

  it('times out a receive, and still handles its messages if they arrive late', async () => {
    const queueName = await openQueue();
    await send(queueName, ['late']);
    const messages = await trunkline.receiveMessages({ queueName, visibilityTimeout: 600 });
    const source = new DatabaseSource(trunkline, queueName);
    const respond = gate();
    const receive = vi
      .spyOn(source, 'receive')
      .mockReturnValueOnce(respond.opened.then(() => messages));
    const { errors, saw } = startConsumer({
      source,
      requestTimeoutMs: 200,
      handler: async () => {},
    });
    await expect.poll(() => receive.mock.calls.length).toBeGreaterThan(1);
    expect(errors[0]).toMatchObject({ name: 'TimeoutError' });
    expect(receive.mock.calls[0]?.[0].signal.aborted).toBe(true);
    respond.open();
    await saw('handled late');
  });

  it.each(['ignores', 'resolves on'])(
    'fails a handler that times out and %s its signal',
    async (reaction) => {
      const queueName = await openQueue();
      await send(queueName, ['slow']);
      const { consumer, history } = startConsumer({
        source: new DatabaseSource(trunkline, queueName),
        concurrency: 1,
        handlerTimeoutMs: 20,
        async handler({ receiveCount }, { signal }) {
          if (receiveCount === 1) {
            await (reaction === 'ignores' ? never() : once(signal, 'abort'));
          }
        },
      });
      const failures: unknown[] = [];
      consumer.on('failed', (_message, error) => failures.push(error));
      await expect.poll(() => history).toEqual(['failed slow', 'handled slow', 'deleted slow']);
      expect(failures).toMatchObject([{ reason: 'handler timed out' }]);
    },
  );

  it('keeps a message whose transaction cannot begin, and retries', async () => {
    const queueName = await openQueue();
    await send(queueName, ['message']);
    const source = new DatabaseSource(trunkline, queueName);
    vi.spyOn(source, 'deleteWith').mockRejectedValueOnce(new Error('too many connections'));
    const { errors, history, saw } = startConsumer({
      source,
      transactionalHandler: async () => {},
    });
    await saw('deleted message');
    expect(history).toEqual(['handled message', 'deleted message']);
    expect(errors).toEqual([new Error('too many connections')]);
  });

  it('falls back to a long poll at the in-flight limit, without an error', async () => {
    const queueName = await openQueue();
    await send(queueName, ['1', '2']);
    const real = new DatabaseSource(trunkline, queueName);
    const source = new DatabaseSource(trunkline, queueName);
    vi.spyOn(source, 'receive').mockImplementation((request) =>
      request.waitTimeSeconds === 0
        ? Promise.reject(new TrunklineError('OverLimit', 'full'))
        : real.receive(request),
    );
    const { errors, history } = startConsumer({ source, concurrency: 1, handler: async () => {} });
    await expect.poll(() => history).toHaveLength(4);
    expect(errors).toEqual([]);
  });

  it('names the option that is out of range', () => {
    const source = new DatabaseSource(trunkline, 'any');
    const construct = (options: object) => () =>
      new Consumer({ source, handler: async () => {}, ...options });
    expect(construct({ concurrency: 0 })).toThrow('concurrency must be from 1 to');
    expect(construct({ handlerTimeoutMs: 0 })).toThrow('handlerTimeoutMs must be from 1 to');
    expect(construct({ batchSize: 1_001 })).toThrow('batchSize must be from 1 to 1000');
    expect(construct({ visibilityTimeout: 43_201 })).toThrow('visibilityTimeout must be from 1');
    expect(construct({ waitTimeSeconds: 21 })).toThrow('waitTimeSeconds must be from 1 to 20');
    expect(construct({ visibilityTimeout: 10, heartbeatIntervalMs: 6_000 })).toThrow(
      'heartbeatIntervalMs must be from 100 to 5000',
    );
    expect(construct({ handler: undefined })).toThrow(TypeError);
    expect(construct({ handler: undefined })).toThrow('needs a handler');
  });
});

it('doubles the backoff up to its maximum, and takes off a random part of up to a half', () => {
  const backoff = exponentialBackoff({ baseSeconds: 2, maximumSeconds: 60 });
  const random = vi.spyOn(Math, 'random');
  random.mockReturnValue(0);
  expect([1, 2, 3, 5, 6, 2_000].map((count) => backoff(count, undefined))).toEqual([
    2, 4, 8, 32, 60, 60,
  ]);
  random.mockReturnValue(0.999_999);
  expect(backoff(3, undefined)).toBeCloseTo(4, 3);
  random.mockRestore();
});

it('finds one vanished message among many in few heartbeat statements', async () => {
  const queueName = await openQueue();
  await send(queueName, numbered(256));
  const messages = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 256 });
  await trunkline.deleteMessage({ queueName, receiptHandle: String(messages[100]?.receiptHandle) });
  const pool = new Pool({ connectionString: database.url });
  onTestFinished(() => pool.end());
  const connected = vi.fn();
  pool.on('connect', connected);
  const client = new Trunkline(pool);
  const statements = vi.spyOn(client, 'changeMessageVisibilityBatch');
  const changes = messages.map((message) => ({ message, visibilityTimeout: 60 }));
  const outcomes = await new DatabaseSource(client, queueName).changeVisibility(
    changes,
    new AbortController(),
  );
  expect(outcomes).toEqual(messages.map((_, index) => index !== 100));
  expect(statements).toHaveBeenCalledTimes(17);
  expect(connected).toHaveBeenCalledTimes(1);
});

it('deletes messages beside one from an earlier queue of the same name', async () => {
  const queueName = await openQueue();
  await send(queueName, ['old']);
  const old = await trunkline.receiveMessages({ queueName });
  await trunkline.deleteQueue({ queueName });
  await trunkline.createQueue({ queueName });
  await send(queueName, ['1', '2']);
  const fresh = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 2 });
  const source = new DatabaseSource(trunkline, queueName);
  expect(await source.delete([...old, ...fresh])).toEqual([false, true, true]);
});
