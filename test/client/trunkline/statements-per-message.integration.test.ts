import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Kysely, PostgresDialect } from 'kysely';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { DatabaseSource, Trunkline } from '../../../src/client/index.ts';
import { IdleChecks } from '../../../src/client/watcher/idle-checks.ts';
import { CommitWatcher } from '../../../src/core/watcher/commit-watcher.ts';
import { startConsumer } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { until } from '../../support/server-events.ts';

const { pool } = useDatabase();
let queueName: string;
let statements: string[];
let trunkline: Trunkline<Kysely<object>>;
let waits: number;

// Neither the watcher nor a check ends a wait, and the watcher passes for prompt, so there is no backoff either.
beforeEach(async () => {
  vi.spyOn(CommitWatcher.prototype, 'watch').mockReturnValue();
  vi.spyOn(CommitWatcher.prototype, 'isPrompt', 'get').mockReturnValue(true);
  waits = 0;
  vi.spyOn(IdleChecks.prototype, 'add').mockImplementation(() => {
    waits += 1;
    return () => {};
  });
  statements = [];
  trunkline = new Trunkline(
    new Kysely<object>({
      dialect: new PostgresDialect({ pool }),
      log: ({ query }) => void statements.push(query.sql),
    }),
  );
  queueName = randomUUID();
  await trunkline.createQueue({ queueName });
  return () => vi.restoreAllMocks();
});

const count = (name: string) => statements.filter((text) => text.includes(name)).length;

/** A receive counts as recent only briefly, which a busy machine could exceed. */
function slowDownClock(): void {
  const now = performance.now.bind(performance);
  const startMs = now();
  vi.spyOn(performance, 'now').mockImplementation(() => startMs + (now() - startMs) / 20);
}

describe('A waiting receive', () => {
  const message = () => ({ queueName, messageBody: 'hello' });

  async function receiveAfter(send: () => Promise<unknown>) {
    const signal = AbortSignal.timeout(15_000);
    const polled = trunkline.receiveMessages({ queueName, waitTimeSeconds: 20, signal });
    await until(() => waits === 1);
    await send();
    return { messages: (await polled).length, receives: count('receive_message') };
  }

  it.each<[string, () => Promise<unknown>]>([
    ['a send', () => trunkline.sendMessage(message())],
    ['a keyed send', () => trunkline.sendKeyedMessage({ ...message(), messageKey: 'key' })],
    ['a transaction', () => trunkline.transaction((own) => trunkline.sendMessage(message(), own))],
    [
      "a transaction's executor",
      () => trunkline.transaction((_, executor) => trunkline.sendMessage(message(), executor)),
    ],
  ])('is woken by %s of the library', async (_, send) => {
    expect(await receiveAfter(send)).toEqual({ messages: 1, receives: 2 });
  });

  it('is not woken by a delayed message or a rollback', async () => {
    const result = await receiveAfter(async () => {
      await trunkline.sendMessage({ ...message(), delaySeconds: 60 });
      const failed = trunkline.transaction(async (own) => {
        await trunkline.sendMessage(message(), own);
        throw new Error('Declined');
      });
      await expect(failed).rejects.toThrow('Declined');
      await trunkline.sendMessage(message());
    });
    expect(result).toEqual({ messages: 1, receives: 2 });
  });
});

it.each([{ maxInFlightPerGroup: 1 }, { maxInFlight: 1 }])(
  'takes one statement per message under %o',
  async (limit) => {
    slowDownClock();
    await trunkline.setQueueLimits({ queueName, ...limit });
    const entries = ['a', 'b', 'c'].map((messageBody) => ({ messageBody, messageGroupId: 'one' }));
    await trunkline.sendMessageBatch({ queueName, entries });
    let handled = 0;
    const { saw } = startConsumer({
      source: new DatabaseSource(trunkline, queueName),
      waitTimeSeconds: 20,
      maintenance: false,
      async handler() {
        handled += 1;
        await until(() => waits >= handled);
      },
    });
    await Promise.all(entries.map(({ messageBody }) => saw(`deleted ${messageBody}`)));
    await until(() => waits > handled);
    expect([count('_receive_messages_for_consumer'), count('delete_message')]).toEqual([4, 0]);
  },
);

it('receives at once what was sent while no poll was waiting', async () => {
  slowDownClock();
  const source = new DatabaseSource(trunkline, queueName);
  const receive = source.receive.bind(source);
  await trunkline.sendMessage({ queueName, messageBody: 'first' });
  vi.spyOn(source, 'receive').mockImplementationOnce(async (...request) => {
    const messages = await receive(...request);
    await trunkline.sendMessage({ queueName, messageBody: 'second' });
    return messages;
  });
  const { saw } = startConsumer({ source, waitTimeSeconds: 20, handler: async () => {} });
  await saw('handled second');
  expect(count('_receive_messages_for_consumer')).toBeLessThanOrEqual(3);
  expect(waits).toBeLessThanOrEqual(1);
});

describe('A message that becomes due without a commit', () => {
  const sendDelayed = (messageBody: string) =>
    pool.query('select trunkline.send_message($1, $2, delay_seconds => 1)', [
      queueName,
      messageBody,
    ]);

  it('is found by the backoff if it follows another', async () => {
    await sendDelayed('first');
    await sleep(300);
    await sendDelayed('second');
    await sleep(750);
    const source = new DatabaseSource(trunkline, queueName);
    const { saw } = startConsumer({ source, waitTimeSeconds: 20, handler: async () => {} });
    await saw('handled second');
  });

  it('is found by the first poll after a pause', async () => {
    const source = new DatabaseSource(trunkline, queueName);
    const options = { source, waitTimeSeconds: 20, handler: async () => {} };
    const { consumer } = startConsumer(options);
    await until(() => waits === 1);
    await consumer.stop();
    await sendDelayed('late');
    await sleep(1_050);
    await startConsumer(options).saw('handled late');
  });
});

it('asks again after a short receive under a rate limit, to learn how long to wait', async () => {
  slowDownClock();
  await trunkline.setQueueLimits({ queueName, maxPerSecond: 100 });
  await trunkline.sendMessage({ queueName, messageBody: 'a' });
  const { saw } = startConsumer({
    source: new DatabaseSource(trunkline, queueName),
    waitTimeSeconds: 20,
    maintenance: false,
    handler: () => until(() => waits > 0),
  });
  await saw('handled a');
  expect(count('_receive_messages_for_consumer')).toBe(2);
});

it('asks again after a receive that is short because it dead-lettered a message', async () => {
  slowDownClock();
  await trunkline.createQueue({ queueName: `dead-${queueName}` });
  const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:dead-${queueName}`;
  const RedrivePolicy = { deadLetterTargetArn, maxReceiveCount: 2 };
  await trunkline.setQueueAttributes({ queueName, attributes: { RedrivePolicy } });
  await trunkline.sendMessage({ queueName, messageBody: 'dead' });
  await trunkline.receiveMessages({ queueName, visibilityTimeout: 0 });
  await trunkline.receiveMessages({ queueName, visibilityTimeout: 0 });
  await trunkline.sendMessage({ queueName, messageBody: 'a' });
  const { saw } = startConsumer({
    source: new DatabaseSource(trunkline, queueName),
    waitTimeSeconds: 20,
    maintenance: false,
    handler: () => until(() => waits > 0),
  });
  await saw('handled a');
  expect(count('_receive_messages_for_consumer')).toBe(2);
});
