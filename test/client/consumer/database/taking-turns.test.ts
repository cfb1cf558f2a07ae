import { Client, Pool } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { maxActiveStatements as limit } from '../../../../src/client/database/connection-reuse.ts';
import { DatabaseSource, type Message, Trunkline } from '../../../../src/client/index.ts';
import { useDatabase } from '../../../support/database.ts';

const database = useDatabase();
const { signal } = new AbortController();

/** A source on a pool with eight idle connections. Timers stand still, so no statement hangs by chance. */
async function openSource(queueName: string) {
  const pool = new Pool({ connectionString: database.url });
  const trunkline = new Trunkline(pool);
  await trunkline.createQueue({ queueName });
  await Promise.all(Array.from({ length: 8 }, () => pool.query('select')));
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setImmediate', 'clearImmediate'] });
  onTestFinished(async () => {
    vi.useRealTimers();
    await pool.end();
  });
  const source = new DatabaseSource(trunkline, queueName);
  /** Returns the most connections that simultaneous statements have used at once. */
  async function countConnections(
    run: (index: number) => Promise<unknown> = () => source.ping({ signal }),
    length = 8,
  ): Promise<number> {
    const counts: number[] = [];
    pool.on('acquire', () => counts.push(pool.totalCount - pool.idleCount));
    await Promise.all(Array.from({ length }, (_, index) => run(index)));
    return Math.max(...counts);
  }
  return { trunkline, source, countConnections };
}

/** Makes every statement seem as slow as it is far from the database. */
function slowDown(): void {
  let nowMs = performance.now();
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => {
    nowMs += 100;
    return nowMs;
  });
  onTestFinished(() => clock.mockRestore());
}

it('limits the statements of a consumer, except after one of them has hung', async () => {
  const { source, countConnections } = await openSource('hanging');
  expect(await countConnections()).toBe(limit);
  const hanging = source.ping({ signal });
  vi.advanceTimersByTime(1_000);
  await hanging;
  expect([await countConnections(), await countConnections()]).toEqual([8, limit]);
});

it.each([
  { queueName: 'skipping', options: { signal, onLocked() {} } },
  { queueName: 'waiting', options: { signal } },
])('sends a heartbeat ahead of other statements ($queueName)', async ({ queueName, options }) => {
  const { trunkline, source } = await openSource(queueName);
  await trunkline.sendMessage({ queueName, messageBody: 'running' });
  const messages = await trunkline.receiveMessages({ queueName });
  const query = vi.spyOn(Client.prototype, 'query');
  onTestFinished(() => query.mockRestore());
  await Promise.all([
    ...Array.from({ length: 20 }, () => source.ping({ signal })),
    source.changeVisibility(
      messages.map((message) => ({ message, visibilityTimeout: 60 })),
      options,
    ),
  ]);
  const texts = query.mock.calls.map(([statement]) => Object(statement).text);
  expect(texts.findIndex((text) => text !== texts[0])).toBe(limit);
});

it.each([
  { queueName: 'failing-skipping', options: { signal, onLocked() {} } },
  { queueName: 'failing-waiting', options: { signal } },
])('exempts only large bursts of failures ($queueName)', async ({ queueName, options }) => {
  const { trunkline, source, countConnections } = await openSource(queueName);
  await trunkline.createQueue({ queueName: 'dead' });
  const deadLetterTargetArn = 'arn:aws:sqs:us-east-1:000000000000:dead';
  const attributes = { RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 5 } };
  await trunkline.setQueueAttributes({ queueName, attributes });
  async function countFor(count: number, settle: (message: Message) => Promise<unknown>) {
    await trunkline.sendMessageBatch({
      queueName,
      entries: Array(count).fill({ messageBody: 'a' }),
    });
    const messages = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: count });
    return await countConnections((index) => settle(messages[index] as Message), count);
  }
  slowDown();
  expect(await countFor(30, (message) => source.delete([message], options))).toBe(limit);
  for (const settle of [
    (message: Message) => source.fail({ message, retryInSeconds: 600 }, options),
    (message: Message) => source.release([message], 600, options),
    (message: Message) => source.deadLetter(message, 'Invalid.', options),
  ]) {
    expect(await countFor(8, settle)).toBe(limit);
    expect(await countFor(30, settle)).toBeGreaterThanOrEqual(8);
  }
  expect(await countFor(8, (message) => source.release([message], 0, options))).toBe(limit);
});

it('counts the releases of several consumers together only during a stop', async () => {
  const queueName = 'stopping';
  const { trunkline, countConnections } = await openSource(queueName);
  await trunkline.sendMessageBatch({ queueName, entries: Array(80).fill({ messageBody: 'a' }) });
  const stop = new AbortController();
  const request = { maxNumberOfMessages: 1, visibilityTimeout: 600, waitTimeSeconds: 0, signal };
  const releases: (() => Promise<unknown>)[] = [];
  while (releases.length < 80) {
    const source = new DatabaseSource(trunkline, queueName);
    const messages = await source.receive({ ...request, stopping: stop.signal });
    releases.push(() => source.release(messages, 0, { signal }));
  }
  slowDown();
  expect(await countConnections(async () => await releases.pop()?.(), 40)).toBe(limit);
  stop.abort();
  expect(await countConnections(async () => await releases.pop()?.(), 40)).toBeGreaterThan(7);
});

it('lets a heartbeat pass a burst of failures', async () => {
  const queueName = 'burst';
  const { trunkline, source } = await openSource(queueName);
  await trunkline.sendMessageBatch({ queueName, entries: Array(61).fill({ messageBody: 'a' }) });
  const messages = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 61 });
  const query = vi.spyOn(Client.prototype, 'query');
  onTestFinished(() => query.mockRestore());
  slowDown();
  const failures = messages
    .slice(1)
    .map((message) => source.fail({ message, retryInSeconds: 600 }, { signal }));
  await Promise.all(failures.slice(0, 8));
  await Promise.all([
    ...failures,
    source.changeVisibility([{ message: messages[0] as Message, visibilityTimeout: 60 }], {
      signal,
    }),
  ]);
  const texts = query.mock.calls.map(([statement]) => Object(statement).text);
  expect(texts).toHaveLength(61);
  expect(texts.findIndex((text) => text !== texts[0])).toBeLessThan(45);
});
