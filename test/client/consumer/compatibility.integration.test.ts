import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import type { Pool } from 'pg';
import { describe, expect, it, vi } from 'vitest';
import {
  DatabaseSource,
  DeadLetterError,
  type Message,
  type ReceiveRequest,
  Trunkline,
} from '../../../src/client/index.ts';
import { startConsumer } from '../../support/consuming.ts';
import { numbered, useConsumedQueues } from './consumed-queues.ts';

const { database, trunkline, openQueue, openWithAttempts, send, interruptTwice, untilEmpty } =
  useConsumedQueues();

it.each(['handler', 'transactionalHandler', 'batchHandler', 'transactionalBatchHandler'])(
  'starts each call of a %s in the asynchronous context of start()',
  async (kind) => {
    const queueName = await openQueue();
    await send(queueName, numbered(60));
    const storage = new AsyncLocalStorage<string>();
    const found = new Set<string | undefined>();
    storage.run('application', () =>
      startConsumer({
        source: new DatabaseSource(trunkline, queueName),
        ...(kind.includes('atch') && { batchSize: 2, concurrency: 2 }),
        async [kind]() {
          found.add(storage.getStore());
          storage.enterWith('before an await');
          await undefined;
          storage.enterWith('after an await');
        },
      } as never),
    );
    await untilEmpty(queueName);
    storage.disable();
    expect([...found]).toEqual(['application']);
  },
);

it('lets a wrapper copy the context of a handler', async () => {
  const queueName = await openQueue();
  await send(queueName, ['1']);
  const copy = await new Promise((resolve) => {
    startConsumer({
      source: new DatabaseSource(trunkline, queueName),
      handler: async (_, context) => resolve({ ...context }),
    });
  });
  expect(copy).toMatchObject({ signal: expect.any(AbortSignal) });
});

describe('An overridden method', () => {
  /** Fails the message "0" once, and counts the messages in the calls of the method. */
  async function countCalls(owner: 'source' | 'trunkline', method: string, kind = 'handler') {
    const queueName = await openQueue();
    await send(queueName, numbered(40));
    const client = new Trunkline(database.pool);
    const source = new DatabaseSource(client, queueName);
    const spy = vi.spyOn(Object(owner === 'source' ? source : client), method);
    const { saw, errors } = startConsumer({
      source,
      [kind]: async ({ body, receiveCount }: Message) => expect(body + receiveCount).not.toBe('01'),
    } as never);
    await Promise.all(numbered(40).map((body) => saw(`deleted ${body}`)));
    expect(errors).toEqual([]);
    const given = spy.mock.calls.flatMap(
      ([first]: unknown[]) => Object(first).receiptHandles ?? first,
    );
    const returned = await Promise.all(spy.mock.settledResults.map(({ value }) => value ?? []));
    return method === 'receiveMessages' ? returned.flat().length : given.length;
  }

  it.each([
    ['source', 'delete', 'handler', 40],
    ['source', 'recordError', 'handler', 1],
    ['source', 'changeVisibility', 'handler', 1],
    ['source', 'deleteWith', 'transactionalHandler', 41],
    ['trunkline', 'receiveMessages', 'handler', 41],
    ['trunkline', 'deleteMessageBatchOrIgnore', 'handler', 40],
    ['trunkline', 'recordMessageError', 'handler', 1],
    ['trunkline', 'deleteMessage', 'transactionalHandler', 40],
  ] as const)('sees every call: %s.%s', async (owner, method, kind, expected) => {
    expect(await countCalls(owner, method, kind)).toBe(expected);
  });

  it('still gets the messages of a batch alone after two interruptions', async () => {
    const queueName = await openQueue();
    await send(queueName, numbered(3));
    await interruptTwice(queueName);
    const client = new Trunkline(database.pool);
    vi.spyOn(client, 'receiveMessages');
    const sizes: number[] = [];
    startConsumer({
      source: new DatabaseSource(client, queueName),
      batchHandler: async ({ length }) => void sizes.push(length),
    });
    await untilEmpty(queueName);
    expect(sizes).toEqual([1, 1, 1]);
  });

  it('gets no prefetching if its receive knows nothing of the exchange', async () => {
    const queueName = await openQueue();
    await send(queueName, numbered(60));
    const sizes: number[] = [];
    class Plain extends DatabaseSource<Pool> {
      override receive({
        maxNumberOfMessages,
        visibilityTimeout,
        waitTimeSeconds,
        signal,
      }: ReceiveRequest) {
        sizes.push(maxNumberOfMessages);
        return super.receive({ maxNumberOfMessages, visibilityTimeout, waitTimeSeconds, signal });
      }
    }
    startConsumer({
      source: new Plain(trunkline, queueName),
      concurrency: 5,
      handler: async () => {},
    });
    await untilEmpty(queueName);
    expect(Math.max(...sizes)).toBe(5);
  });
});

describe('An error from another copy of the library', () => {
  const copy = createRequire(import.meta.url)('../../../library/dist/client/index.js');

  it('dead-letters or postpones the message', async () => {
    const queueName = await openWithAttempts(5);
    await send(queueName, ['dead', 'later']);
    const { consumer, history } = startConsumer({
      source: new DatabaseSource(trunkline, queueName),
      handler: ({ body }) =>
        Promise.reject(
          body === 'dead' ? new copy.DeadLetterError() : new copy.RetryLaterError(600),
        ),
    });
    await Promise.all([once(consumer, 'deadLettered'), once(consumer, 'released')]);
    expect(history.toSorted()).toEqual(['deadLettered dead', 'released later']);
  });

  it('is no instance of a subclass, and a name alone is not enough', () => {
    class Rejected extends DeadLetterError {}
    expect(copy.DeadLetterError).not.toBe(DeadLetterError);
    expect(new Rejected()).toBeInstanceOf(Rejected);
    expect(new copy.DeadLetterError()).not.toBeInstanceOf(Rejected);
    expect({ name: 'DeadLetterError' }).not.toBeInstanceOf(DeadLetterError);
  });
});
