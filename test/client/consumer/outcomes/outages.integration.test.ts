import { Pool } from 'pg';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  DatabaseSource,
  DeadLetterError,
  RetryLaterError,
  Trunkline,
} from '../../../../src/client/index.ts';
import { gate, startConsumer } from '../../../support/consuming.ts';
import { useDatabaseProxy } from '../../../support/database-proxy.ts';
import { never, numbered, useConsumedQueues } from '../consumed-queues.ts';

const {
  database,
  trunkline,
  openQueue,
  openWithAttempts,
  send,
  counts,
  untilEmpty,
  sources,
  openOverHttp,
} = useConsumedQueues();
const proxy = useDatabaseProxy(database);

function openBehindProxy(queueName: string) {
  const pool = new Pool({ connectionString: proxy.url }).on('error', () => {});
  onTestFinished(async () => {
    proxy.refuse(false);
    proxy.forNewConnections = 'forwards';
    await pool.end();
  });
  return new DatabaseSource(new Trunkline(pool), queueName);
}

describe('When the database is down as handlers end', () => {
  it('none of them runs again, even after the visibility timeout', async () => {
    const queueName = await openQueue();
    await send(queueName, numbered(10));
    const gates = numbered(10).map(gate);
    const runs: string[] = [];
    const { consumer, history } = startConsumer({
      source: openBehindProxy(queueName),
      concurrency: 20,
      visibilityTimeout: 2,
      async handler({ body }) {
        runs.push(body);
        await gates[Number(body)]?.opened;
      },
    });
    let failedDeletes = 0;
    consumer.on('error', (_error, { during }) => {
      failedDeletes += Number(during === 'delete');
    });
    await expect.poll(() => runs).toHaveLength(10);
    proxy.refuse(true);
    // One at a time, so that most deletes queue behind the first ones.
    for (const [index, { open }] of gates.entries()) {
      open();
      await expect.poll(() => history, { interval: 5 }).toHaveLength(index + 1);
    }
    await expect.poll(() => counts(queueName)).toEqual({ visible: 10, inFlight: 0 });
    await expect.poll(() => failedDeletes).toBeGreaterThan(3);
    proxy.refuse(false);
    await untilEmpty(queueName);
    await send(queueName, ['later']);
    await expect.poll(() => runs).toContain('later');
    expect(runs).toHaveLength(11);
  });

  it('their failures, dead letters and delays are stored afterwards', async () => {
    const queueName = await openWithAttempts(5);
    const errors = {
      failed: new Error('No stock'),
      dead: new DeadLetterError('No such item'),
      postponed: new RetryLaterError(3_600),
    };
    await send(queueName, Object.keys(errors));
    const finish = gate();
    let running = 0;
    const { consumer, saw } = startConsumer({
      source: openBehindProxy(queueName),
      backoff: () => 3_600,
      async handler({ body }) {
        running += 1;
        await finish.opened;
        throw Reflect.get(errors, body);
      },
    });
    const failedCalls: string[] = [];
    consumer.on('error', (_error, { during }) => failedCalls.push(during));
    await expect.poll(() => running).toBe(3);
    proxy.refuse(true);
    finish.open();
    await expect
      .poll(() => failedCalls.filter((during) => during === 'dead-letter').length)
      .toBeGreaterThan(1);
    proxy.refuse(false);
    await Promise.all([saw('deadLettered dead'), saw('released postponed')]);
    await consumer.stop({ timeoutMs: 60_000 });
    const { rows } = await database.pool.query(
      `select body, receive_count, last_error from trunkline.queue_messages
      where queue_name = $1 and visible_at > now() + '50 min' order by body`,
      [queueName],
    );
    expect(rows).toEqual([
      { body: 'failed', receive_count: 1, last_error: 'No stock' },
      { body: 'postponed', receive_count: 0, last_error: null },
    ]);
  });

  it('a stop still ends, and reports the delete that it gives up', async () => {
    const queueName = await openQueue();
    await send(queueName, ['message']);
    const { consumer, saw, errors, history } = startConsumer({
      source: openBehindProxy(queueName),
      handler: async () => proxy.refuse(true),
    });
    await saw('handled message');
    await consumer.stop({ timeoutMs: 0 });
    expect(history).toEqual(['handled message']);
    expect(String(errors.at(-1))).toContain('stopped before the request completed');
  });
});

it('takes a retry that finds nothing for a success, if only the response was lost', async () => {
  const queueName = await openWithAttempts(5);
  await send(queueName, ['good', 'dead', 'bad']);
  const source = new DatabaseSource(trunkline, queueName);
  for (const name of ['delete', 'deadLetter', 'fail'] as const) {
    const original = source[name].bind(source);
    vi.spyOn(source, name).mockImplementationOnce(async (...values: unknown[]) => {
      await Reflect.apply(original, source, values);
      throw new Error('Connection terminated unexpectedly');
    });
  }
  const { consumer, history } = startConsumer({
    source,
    backoff: () => 3_600,
    async handler({ body }) {
      if (body !== 'good') {
        throw body === 'dead' ? new DeadLetterError('No') : new Error('No');
      }
    },
  });
  await expect.poll(() => history).toContain('failed bad');
  await consumer.stop({ timeoutMs: 60_000 });
  expect(history.toSorted()).toEqual([
    'deadLettered dead',
    'deleted good',
    'failed bad',
    'handled good',
  ]);
});

it('retries a delete over HTTP, but not the change of a visibility timeout', async () => {
  const queueName = await openQueue();
  await send(queueName, ['good', 'bad']);
  const source = openOverHttp(queueName);
  const outage = new Error('socket hang up');
  const deletes = vi.spyOn(source, 'delete');
  for (const _ of numbered(4)) {
    deletes.mockRejectedValueOnce(outage);
  }
  const changes = vi.spyOn(source, 'changeVisibility').mockRejectedValue(outage);
  await startConsumer({
    source,
    visibilityTimeout: 600,
    handler: async ({ body }) => body === 'bad' && Promise.reject(new Error('No')),
  }).saw('deleted good');
  expect(changes).toHaveBeenCalledTimes(1);
});

it.each(sources)('gives up a delete that $name refuses', async ({ open }) => {
  const queueName = await openQueue();
  await send(queueName, ['old']);
  const source = open(queueName);
  const deletes = vi.spyOn(source, 'delete');
  const { consumer } = startConsumer({
    source,
    concurrency: 1,
    handler: () => trunkline.deleteQueue({ queueName }),
  });
  const failedCalls: string[] = [];
  consumer.on('error', (_error, { during }) => failedCalls.push(during));
  await expect.poll(() => failedCalls).toContain('delete');
  expect(deletes).toHaveBeenCalledTimes(1);
});

it('keeps receiving while a delete waits for a lock', async () => {
  const queueName = await openQueue();
  await send(queueName, ['locked']);
  const blocker = await database.pool.connect();
  onTestFinished(() => blocker.release(true));
  const { errors, saw } = startConsumer({
    source: new DatabaseSource(trunkline, queueName),
    requestTimeoutMs: 1_500,
    async handler({ body }) {
      if (body === 'locked') {
        await blocker.query(
          `begin; select from trunkline.messages where body = 'locked' for update`,
        );
      }
    },
  });
  await expect.poll(() => errors.length).toBeGreaterThan(0);
  await send(queueName, ['next']);
  await saw('handled next');
  await blocker.query('commit');
  await untilEmpty(queueName);
});

describe('isHealthy', () => {
  it.each(sources)('is true long before the first long poll over $name ends', async ({ open }) => {
    const { consumer } = startConsumer({
      source: open(await openQueue()),
      waitTimeSeconds: 20,
      handler: async () => {},
    });
    const onEmpty = vi.fn();
    consumer.on('empty', onEmpty);
    await expect.poll(() => consumer.isHealthy()).toBe(true);
    expect(onEmpty).not.toHaveBeenCalled();
    const stopped = consumer.stop();
    expect(consumer.isHealthy()).toBe(false);
    await stopped;
    expect(consumer.isHealthy()).toBe(false);
  });

  it.each(sources)('is never true for a missing queue over $name', async ({ open }) => {
    const { consumer, errors } = startConsumer({ source: open('missing'), handler: never });
    const results = new Set<boolean>();
    await expect
      .poll(() => results.add(consumer.isHealthy()) && errors.length, { interval: 1 })
      .toBeGreaterThan(1);
    expect([...results]).toEqual([false]);
  });

  it.each([
    { state: 'idle', outage: 'refuses' },
    { state: 'busy', outage: 'refuses' },
    { state: 'idle', outage: 'hangs' },
  ])('follows a database that $outage while the consumer is $state', async ({ state, outage }) => {
    const queueName = await openQueue();
    await send(queueName, state === 'busy' ? ['slow'] : []);
    const finish = gate();
    const { consumer } = startConsumer({
      source: openBehindProxy(queueName),
      concurrency: 1,
      visibilityTimeout: 600,
      waitTimeSeconds: 20,
      requestTimeoutMs: 1_000,
      handler: () => finish.opened,
    });
    await expect.poll(() => consumer.isHealthy()).toBe(true);
    if (outage === 'refuses') {
      proxy.refuse(true);
    } else {
      proxy.forNewConnections = 'swallows';
      proxy.swallowPresent();
    }
    await expect.poll(() => consumer.isHealthy()).toBe(false);
    proxy.forNewConnections = 'forwards';
    proxy.refuse(true);
    proxy.refuse(false);
    await expect.poll(() => consumer.isHealthy()).toBe(true);
    finish.open();
  });
});
