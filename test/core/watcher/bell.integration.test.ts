import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Consumer, DatabaseSource, Trunkline } from '../../../src/client/index.ts';
import { IdleChecks } from '../../../src/client/watcher/idle-checks.ts';
import { Waiters } from '../../../src/client/watcher/waiters.ts';
import { Bell } from '../../../src/core/watcher/bell.ts';
import { useDatabase } from '../../support/database.ts';
import { until } from '../../support/server-events.ts';
import { openSession } from '../../support/sessions.ts';

const database = useDatabase();

const sender = new Trunkline(database.pool);

beforeEach(async ({ skip }) => {
  const { rows } = await database.pool.query('show max_prepared_transactions');
  skip(rows[0].max_prepared_transactions !== '0', 'Prepared transactions disable the bell.');
  return () => vi.restoreAllMocks();
});

async function isAsleep() {
  const { rowCount } = await database.pool.query(
    `select from pg_locks
    where locktype = 'advisory' and mode = 'ShareLock' and objid = hashtext('watchers asleep')::oid
      and database = (select oid from pg_database where datname = current_database())`,
  );
  return rowCount === 1;
}

/** Starts a consumer for each of several new queues on one pool. */
async function startWorker({ queues = 3, waitTimeSeconds = 20, watchCommits = true } = {}) {
  const names = Array.from({ length: queues }, () => randomUUID());
  for (const queueName of names) {
    await sender.createQueue({ queueName });
  }
  const pool = new Pool({ connectionString: database.url });
  const statements: string[] = [];
  pool.on('connect', (client) => {
    const query = client.query.bind(client) as (...args: unknown[]) => unknown;
    Object.assign(client, {
      query(statement: string | { text: string; values?: unknown }, ...rest: unknown[]) {
        const { text, values = rest[0] } =
          typeof statement === 'string' ? { text: statement } : statement;
        statements.push(`${text} ${values}`);
        return query(statement, ...rest);
      },
    });
  });
  const trunkline = new Trunkline(pool, { watchCommits, maximumPauseMs: 50 });
  const handled: string[] = [];
  const errors: unknown[] = [];
  const consumers = names.map((name) =>
    new Consumer({
      source: new DatabaseSource(trunkline, name),
      waitTimeSeconds,
      maintenance: false,
      handler: async ({ body }) => void handled.push(body),
    }).on('error', (error) => errors.push(error)),
  );
  for (const consumer of consumers) {
    consumer.start();
  }
  onTestFinished(async () => {
    await Promise.all(consumers.map((consumer) => consumer.stop()));
    await pool.end();
  });
  const count = (text: string) => statements.filter((each) => each.includes(text)).length;
  await until(
    () => count('_receive_messages_for_consumer') >= queues && count('_idle_queues(') > 0,
  );
  return { names: names as [string, string, string], consumers, handled, errors, count };
}

const send = (
  queueName: string,
  messageBody: string,
  transaction?: Parameters<typeof sender.sendMessage>[1],
) => sender.sendMessage({ queueName, messageBody }, transaction);

/** Keeps the results of idle checks from expiring, so that only an announcement can end a wait. */
async function untilQuiet() {
  const now = performance.now.bind(performance);
  const startMs = now();
  const offsetMs = 10_000 - (startMs % 10_000);
  vi.spyOn(performance, 'now').mockImplementation(
    () => startMs + offsetMs + (now() - startMs) / 100,
  );
  await sleep(500);
}

async function holdBell(queueName: string, name: string) {
  const session = await openSession(database);
  await session.query('begin');
  await session.query(`select pg_advisory_xact_lock(hashtext('trunkline'), hashtext($1))`, [name]);
  await send(queueName, 'open', session);
}

describe('An idle worker', () => {
  it.each([true, false])(
    'repeats no receive between long polls: watchCommits is %s',
    async (watchCommits) => {
      const { consumers, count } = await startWorker({ waitTimeSeconds: 1, watchCommits });
      let polls = 0;
      for (const consumer of consumers) {
        consumer.on('empty', () => {
          polls += 1;
        });
      }
      await until(() => polls >= 3);
      const receives = count('_receive_messages_for_consumer');
      await until(() => polls >= 9);
      expect(count('_receive_messages_for_consumer')).toBe(receives);
    },
  );

  it('checks no queue that stays quiet', async () => {
    const { count } = await startWorker();
    // The arguments of a check that looks ahead end in this way.
    await until(() => count('"],true') > 0);
    const [reads, checks] = [count('_find_commits('), count('_idle_queues(')];
    await until(() => count('_find_commits(') >= reads + 20);
    // The look-ahead may have ended in between.
    expect(count('_idle_queues(') - checks).toBeLessThanOrEqual(4);
    expect(count('_wait_for_commits')).toBe(0);
  });

  it('pings once for all its consumers, and goes on when the one that pings stops', async () => {
    const { consumers, count } = await startWorker({ queues: 10 });
    const pings = () => count(`select 'true' as result`);
    const startedAtMs = performance.now();
    await until(() => consumers.map((consumer) => consumer.isHealthy()).every(Boolean));
    await until(() => pings() >= 2);
    expect(pings()).toBeLessThanOrEqual(1 + Math.ceil((performance.now() - startedAtMs) / 1_000));
    await Promise.all(consumers.slice(0, 5).map((consumer) => consumer.stop()));
    const before = pings();
    await until(() => pings() > before + 1);
    expect(consumers.slice(5).every((consumer) => consumer.isHealthy())).toBe(true);
  });
});

describe('A sleeping watcher', () => {
  it('wakes a poll by the ring alone', async () => {
    const { names, handled, count } = await startWorker();
    await send(names[0], 'first');
    await until(() => handled.length === 1);
    await untilQuiet();
    let release = () => {};
    const held = new Promise<void>((resolve) => {
      release = resolve;
    });
    onTestFinished(() => release());
    const asleep = vi.spyOn(Bell.prototype, 'sleep').mockReturnValue(held);
    vi.spyOn(IdleChecks.prototype, 'add').mockReturnValue(() => {});
    await until(() => asleep.mock.calls.length > 0);
    const reads = count('_find_commits(');
    await send(names[0], 'second');
    await expect.poll(() => handled, { timeout: 10_000 }).toEqual(['first', 'second']);
    expect(count('_find_commits(')).toBe(reads);
  });

  it.each([1, 2])('finds a send while %i open transactions hold a bell', async (holders) => {
    const { names, handled } = await startWorker();
    for (const bell of ['first bell', 'second bell'].slice(0, holders)) {
      await holdBell(names[0], bell);
    }
    await untilQuiet();
    await send(names[1], 'other');
    await expect.poll(() => handled, { timeout: 10_000 }).toEqual(['other']);
  });

  it('notices a shortened timeout', async () => {
    const { names, handled } = await startWorker();
    const queueName = names[0];
    const session = await openSession(database);
    await session.query('begin');
    await send(queueName, 'held', session);
    const [held] = await sender.receiveMessages({ queueName, visibilityTimeout: 600 }, session);
    await session.query('commit');
    await untilQuiet();
    const receiptHandle = String(held?.receiptHandle);
    await sender.changeMessageVisibility({ queueName, receiptHandle, visibilityTimeout: 1 });
    await expect.poll(() => handled, { timeout: 10_000 }).toEqual(['held']);
  });

  it('notices a deleted queue', async () => {
    const { names, errors } = await startWorker();
    await untilQuiet();
    await sender.deleteQueue({ queueName: names[0] });
    await expect
      .poll(() => errors[0], { timeout: 10_000 })
      .toMatchObject({ code: 'QueueDoesNotExist' });
  });

  it('follows a queue to its new ID after a purge', async () => {
    const { names, handled } = await startWorker();
    await send(names[0], 'before');
    await until(() => handled.length === 1);
    await sender.purgeQueue({ queueName: names[0] });
    await untilQuiet();
    await send(names[0], 'after');
    await expect.poll(() => handled, { timeout: 10_000 }).toEqual(['before', 'after']);
  });

  it('blocks instead once the bell is turned off', async () => {
    const { names, handled, count } = await startWorker();
    await expect.poll(isAsleep).toBe(true);
    const failures = vi.spyOn(Waiters.prototype, 'onDown');
    await database.pool.query('alter table trunkline.count_deltas disable trigger ring_bell');
    onTestFinished(async () => {
      await database.pool.query('alter table trunkline.count_deltas enable trigger ring_bell');
    });
    await expect.poll(isAsleep, { timeout: 10_000 }).toBe(false);
    await send(names[0], 'unrung');
    await until(() => handled.length === 1 && count('_wait_for_commits') > 0);
    expect(failures).not.toHaveBeenCalled();
  });

  it('stops the ringing under heavy traffic, and listens again afterwards', async () => {
    const { names, handled, count } = await startWorker();
    await expect.poll(isAsleep).toBe(true);
    await sender.createQueue({ queueName: 'unpolled' });
    await database.pool.query(
      `select trunkline.send_message('unpolled', 'body') from generate_series(1, 2000)`,
    );
    await until(() => count('_wait_for_commits') > 0);
    expect(count('unlisten')).toBe(1);
    await send(names[0], 'busy');
    await until(() => handled.length === 1);
    await expect.poll(isAsleep).toBe(true);
  });
});
