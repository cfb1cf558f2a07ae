import { createRequire } from 'node:module';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Kysely, PostgresDialect, sql } from 'kysely';
import type { Pool } from 'pg';
import postgres from 'postgres';
import { afterAll, beforeAll, beforeEach, describe, expect, inject, it, vi } from 'vitest';
import { z } from 'zod';
import {
  DatabaseSource,
  defineQueue,
  fromLambda,
  fromPostgresJs,
  type JobMiddleware,
  Trunkline,
} from '../../../src/client/index.ts';
import { applyQueues } from '../../../src/entries/migrate/index.ts';
import { startTestDatabase, type TestDatabase } from '../../../src/testing/index.ts';
import { useDatabase } from '../../support/database.ts';
import { findSeparatePackage } from '../../support/separate-packages.ts';
import { jobHarness } from '../jobs/job-harness.ts';

const { defer, lastValueFrom } = createRequire(import.meta.url)(findSeparatePackage('rxjs'));
const observable = () => defer(async () => {});

const database = useDatabase();
const { pool } = database;
const { trunkline, deploy, work } = jobHarness(database);

beforeAll(() => pool.query('create table notes (note integer primary key)'));
beforeEach(async () => void (await pool.query('delete from notes')));

const notes = async () => (await pool.query('select from notes')).rowCount;
const failedForGood = (advice: string) => ({
  phase: 'dead_lettered',
  receiveCount: 1,
  lastError: expect.stringContaining(advice),
});

describe('A job', () => {
  const kysely = new Kysely<object>({ dialect: new PostgresDialect({ pool }) });

  it.each<[string, () => unknown, string]>([
    ['an Observable', observable, 'lastValueFrom'],
    ['a promise of one', async () => observable(), 'lastValueFrom'],
    ['an array of them', () => [observable()], 'lastValueFrom'],
    ['an Effect 3', () => ({ [Symbol.for('effect/Effect')]: {} }), 'runPromise'],
    ["an Effect's Stream", () => ({ '~effect/Stream': {} }), 'runDrain'],
    ['an Effect 4', () => ({ '~effect/Effect': {} }), 'runPromise'],
    ['a generator', function* () {}, 'async function'],
    ['an async generator', async function* () {}, 'async function'],
    ['a query builder', () => kysely.selectNoFrom(sql`1`.as('one')), 'execute()'],
  ])('fails for good if its handler returns %s', async (_, handler, advice) => {
    const job = await deploy({ handler, backoff: () => 0 });
    const id = await job.send('a');
    work([job]);
    await expect.poll(() => job.status(id)).toMatchObject(failedForGood(advice));
  });

  it.each<[string, () => unknown]>([
    ['the promise of an Observable', () => lastValueFrom(observable())],
    ['a subscription', () => observable().subscribe()],
    ['the Exit of an Effect', () => ({ '~effect/Effect': {}, _tag: 'Success' })],
    ['a proxy that refuses unknown properties', () => expect(1).toBe(1)],
    ['an iterator', () => [1].values()],
    ['rows', () => [{ next: 1, subscribe: true }, null]],
  ])('is done if its handler returns %s', async (_, handler) => {
    const job = await deploy({ handler });
    const id = await job.send('a');
    work([job]);
    await expect.poll(() => job.status(id)).toMatchObject({ phase: 'done' });
  });

  it('rolls its transaction back', async () => {
    const job = await deploy({
      transactionalHandler: (_, client) =>
        client.query('insert into notes values (1)').then(observable),
    });
    const id = await job.send('a');
    work([job]);
    await expect.poll(() => job.status(id)).toMatchObject(failedForGood('Observable'));
    expect(await notes()).toBe(0);
  });

  it('stores no Observable as its result', async () => {
    const job = trunkline
      .declareJob('with-result', { result: z.unknown() })
      .withHandler({ handler: observable });
    await applyQueues(database.url, { jobs: [job] });
    const id = await job.send('a');
    work([job]);
    await expect.poll(() => job.status(id)).toMatchObject(failedForGood('lastValueFrom'));
  });

  it('fails its onFailed for good', async () => {
    const job = await deploy({
      attempts: 1,
      handler: () => Promise.reject(),
      onFailed: observable,
    });
    await job.send('a');
    const onFailure = vi.fn();
    work([job]).on('failed', onFailure);
    await expect
      .poll(() => onFailure.mock.calls[1])
      .toMatchObject([
        { isOnFailed: true, attempt: 1 },
        { message: expect.stringContaining('Observable') },
        { isFinal: true },
      ]);
  });

  it.each<[string, JobMiddleware, () => unknown, string]>([
    ['returns an Observable', (_, next) => defer(next), () => {}, 'A middleware returned an Obs'],
    [
      'replaces the error',
      (_, next) => next().catch(() => Promise.reject(new Error('Wrapped'))),
      observable,
      'The handler returned an Observable',
    ],
  ])('fails for good if a middleware %s', async (_, middleware, handler, advice) => {
    const job = await deploy({ handler, backoff: () => 0 });
    const id = await job.send('a');
    work([job], { middleware: [middleware] });
    await expect.poll(() => job.status(id)).toMatchObject(failedForGood(advice));
  });
});

describe('drain', () => {
  const RedrivePolicy = { deadLetterTargetArn: 'failed', maxReceiveCount: 5 };
  const typed = defineQueue('orders', { schema: z.number() });
  let test: TestDatabase;

  beforeAll(async () => {
    test = await startTestDatabase({
      postgresUrl: inject('administrationUrl'),
      declarations: { queues: { orders: { attributes: { RedrivePolicy } }, failed: {} } },
    });
  });
  afterAll(() => test?.stop());

  it.each<[string, (handle: () => Promise<void>) => object, number]>([
    ['handler', (handler) => ({ handler }), 2],
    ['transactionalHandler', (transactionalHandler) => ({ transactionalHandler }), 2],
    ['batchHandler', (batchHandler) => ({ batchHandler }), 1],
    ['transactionalBatchHandler', (handle) => ({ transactionalBatchHandler: handle }), 1],
    ['typed handler', (handle) => ({ handler: typed.handler(handle) }), 2],
    ['typed batchHandler', (handle) => ({ batchHandler: typed.batchHandler(handle) }), 1],
    ['Lambda handler', (handle) => ({ batchHandler: fromLambda((_, __) => handle()) }), 1],
  ])('dead-letters the messages of a %s, and repeats no call', async (_, toOptions, calls) => {
    const entries = [{ messageBody: '1' }, { messageBody: '2' }];
    await test.trunkline.sendMessageBatch({ queueName: 'orders', entries });
    const handle = vi.fn(observable);
    const source = new DatabaseSource<Pool>(test.trunkline, 'orders');
    const outcomes = await test.drain({ source, ...toOptions(handle) } as never);
    expect(outcomes.map(({ outcome }) => outcome)).toEqual(['deadLettered', 'deadLettered']);
    expect(handle).toHaveBeenCalledTimes(calls);
  });

  it('dead-letters a job', async () => {
    const job = test.trunkline.defineJob('mail', { handler: observable });
    await applyQueues(test.url, { jobs: [job] });
    await job.send('a');
    expect(await test.drain([job])).toMatchObject([{ outcome: 'deadLettered' }]);
  });
});

it('rolls back a transaction whose callback returns an Observable', async () => {
  const ended = trunkline.transaction((client) =>
    client.query('insert into notes values (1)').then(observable),
  );
  await expect(ended).rejects.toThrow(/^The callback of transaction returned an Observable/);
  expect(await notes()).toBe(0);
});

it('resolves a transaction to the results of its queries, which a handler cannot run again', async () => {
  const results = await trunkline.transaction(async (client) => [
    drizzle(client).execute('insert into notes values (1) returning note'),
  ]);
  expect(await Promise.all(results)).toMatchObject([{ rows: [{ note: 1 }] }]);
  expect(await notes()).toBe(1);
});

describe('On postgres.js, a returned array of queries', () => {
  const client = postgres(database.url);
  const library = new Trunkline(fromPostgresJs(client));
  const insert = (on: postgres.ISql, ...values: number[]) =>
    values.map((value) => on`insert into notes values (${value}) returning note`);
  afterAll(() => client.end());

  it('runs in a transaction, which resolves as begin does', async () => {
    const results = await library.transaction((tx) => insert(tx, 1, 2) as never);
    expect(results).toEqual([[{ note: 1 }], [{ note: 2 }]]);
    await library.transaction(async (tx) => insert(tx, 3, 4));
    expect(await notes()).toBe(4);
  });

  it('rolls the transaction back if one fails', async () => {
    const ended = library.transaction(async (tx) => insert(tx, 1, 1));
    await expect(ended).rejects.toMatchObject({ code: '23505' });
    expect(await notes()).toBe(0);
  });

  it('runs in handlers', async () => {
    const jobs = [
      library.defineJob('plain', { handler: () => insert(client, 1, 2) }),
      library.defineJob('transactional', { transactionalHandler: (_, tx) => insert(tx, 3, 4) }),
      library.defineJob('hooked', {
        attempts: 1,
        handler: () => Promise.reject(),
        onFailed: (_, tx) => insert(tx, 5, 6),
      }),
    ];
    await applyQueues(database.url, { jobs });
    await Promise.all(jobs.map((job) => job.send('a')));
    work(jobs);
    await expect.poll(notes).toBe(6);
  });
});
