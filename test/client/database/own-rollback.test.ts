import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Client, type ClientBase, Pool, type PoolClient } from 'pg';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { type Executor, fromDrizzle, type Message, Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue } from '../../support/sql-api-calls.ts';

// transaction-rules.integration.test.ts repeats the refusal on each version of pg, and on Drizzle.

const { pool, url } = useDatabase();
const trunkline = new Trunkline(pool);
let queueName = '';

beforeEach(async () => {
  queueName = await createQueue(pool);
});

const send = (client: ClientBase) => trunkline.sendMessage({ queueName, messageBody: '1' }, client);

async function countMessages(): Promise<number | null> {
  const query = 'select from trunkline.queue_messages where queue_name = $1';
  return (await pool.query(query, [queueName])).rowCount;
}

async function checkOut(): Promise<PoolClient> {
  const client = await pool.connect();
  onTestFinished(() => client.release());
  return client;
}

describe('After a rollback', () => {
  const job = () => trunkline.declareJob(queueName);

  it.each<[string, (client: ClientBase) => Promise<unknown>]>([
    ['a send', send],
    [
      'a batch',
      (client) =>
        trunkline.sendMessageBatch(
          { queueName, entries: [{ messageBody: '1' }, { messageBody: '2' }] },
          client,
        ),
    ],
    [
      'a keyed send',
      (client) =>
        trunkline.sendKeyedMessage({ queueName, messageKey: 'a', messageBody: '1' }, client),
    ],
    ['a publish', (client) => trunkline.publish({ topicName: queueName, message: '1' }, client)],
    [
      'a send of its own Trunkline',
      (client) => new Trunkline(client).sendMessage({ queueName, messageBody: '1' }),
    ],
    ['a job', (client) => job().send(1, client)],
    ['a job with a key', (client) => job().send(1, { key: 'a' }, client)],
  ])('a client refuses %s', async (_name, call) => {
    await pool.query('select trunkline.create_topic($1), trunkline.subscribe($1, $1)', [queueName]);
    const client = await checkOut();
    await client.query('begin');
    await client.query('rollback');
    await expect(call(client)).rejects.toThrow('has been rolled back');
    expect(await countMessages()).toBe(0);
  });

  it('a client still receives and deletes', async () => {
    await trunkline.sendMessage({ queueName, messageBody: '1' });
    const client = await checkOut();
    await client.query('begin');
    await client.query('rollback');
    const [{ receiptHandle = '' } = {}] = await trunkline.receiveMessages({ queueName }, client);
    // The second waits for its turn, but not behind the rollback.
    await Promise.all([
      client.query('select'),
      trunkline.deleteMessage({ queueName, receiptHandle }, client),
    ]);
    expect(await countMessages()).toBe(0);
  });

  it('the next checkout of the client sends without a transaction', async () => {
    const single = new Pool({ connectionString: url, max: 1 });
    onTestFinished(() => single.end());
    const first = await single.connect();
    await first.query('begin');
    const [, late] = await Promise.allSettled([first.query('rollback'), send(first)]);
    first.release();
    const second = await single.connect();
    await send(second).finally(() => second.release());
    expect([late.status, await countMessages()]).toEqual(['rejected', 1]);
  });

  it('the next checkout sends although the previous one did not await its rollback', async () => {
    const single = new Pool({ connectionString: url, max: 1 });
    onTestFinished(() => single.end());
    const first = await single.connect();
    await first.query('begin');
    await send(first);
    const rollback = Promise.all([first.query('select 1'), first.query('rollback')]);
    first.release();
    const second = await single.connect();
    await Promise.all([rollback, send(second)]).finally(() => second.release());
    expect(await countMessages()).toBe(1);
  });

  it('a client outside a pool sends again after its next statement', async () => {
    const client = await new Client({ connectionString: url }).connect();
    onTestFinished(() => client.end());
    await client.query('begin');
    const [, late] = await Promise.allSettled([client.query('rollback'), send(client)]);
    await client.query('select');
    await send(client);
    expect([late.status, await countMessages()]).toEqual(['rejected', 1]);
  });

  it('a Trunkline on a client outside a pool refuses only the send that waited', async () => {
    const client = await new Client({ connectionString: url }).connect();
    onTestFinished(() => client.end());
    const own = new Trunkline(client);
    const request = { queueName, messageBody: '1' };
    await client.query('begin');
    const [, late] = await Promise.allSettled([client.query('rollback'), own.sendMessage(request)]);
    await own.sendMessage(request);
    expect([late.status, await countMessages()]).toEqual(['rejected', 1]);
  });
});

describe('Behind a rollback', () => {
  const job = () => trunkline.declareJob(queueName);
  const cron = '0 0 * * *';
  let message: Message;
  const receipt = () => ({ queueName, receiptHandle: message.receiptHandle });

  class Commenting extends Trunkline<Pool> {
    protected override executor(transaction: unknown): Executor {
      const executor = super.executor(transaction);
      return { query: (text, values) => executor.query(`/* shop */ ${text}`, values) };
    }
  }

  beforeEach(async () => {
    await trunkline.sendMessage({ queueName, messageBody: '1' });
    [message] = (await trunkline.receiveMessages({ queueName })) as [Message];
  });

  it.each<[string, (client: ClientBase) => Promise<unknown>]>([
    ['a delete', (client) => trunkline.deleteMessage(receipt(), client)],
    ['a delete of its own Trunkline', (client) => new Trunkline(client).deleteMessage(receipt())],
    ['a delete of a subclass', (client) => new Commenting(pool).deleteMessage(receipt(), client)],
    ['a purge', (client) => trunkline.purgeQueue({ queueName }, client)],
    ['a cancel by key', (client) => job().cancel({ key: 'a' }, client)],
    ['a cancel by ID, which reads first', (client) => job().cancel(message.messageId, client)],
    [
      'a schedule',
      (client) =>
        trunkline.createSchedule({ scheduleName: 'a', queueName, messageBody: '1', cron }, client),
    ],
    [
      'a schedule whose validation outlasts it',
      (client) => {
        const schema = z.number().refine(() => client.query('select').then(() => true));
        return trunkline
          .declareJob(queueName, { schema })
          .schedule('a', { cron, value: 1 }, client);
      },
    ],
  ])('a client refuses %s', async (_name, call) => {
    const client = await checkOut();
    await client.query('begin');
    const both = Promise.all([client.query('rollback'), call(client)]);
    await expect(both).rejects.toThrow('has been rolled back');
    expect(await countMessages()).toBe(1);
  });

  it('a transaction of Drizzle refuses a delete', async () => {
    const client = await checkOut();
    const db = drizzle(client);
    const orm = new Trunkline(fromDrizzle(db, sql));
    await db.transaction(async (transaction) => {
      const both = Promise.all([
        client.query('rollback'),
        orm.deleteMessage(receipt(), transaction),
      ]);
      await expect(both).rejects.toThrow('has been rolled back');
    });
    expect(await countMessages()).toBe(1);
  });

  it('a client refuses a delete that is still waiting at its next checkout', async () => {
    const single = new Pool({ connectionString: url, max: 1 });
    onTestFinished(() => single.end());
    const first = await single.connect();
    await first.query('begin');
    const both = Promise.all([first.query('rollback'), trunkline.deleteMessage(receipt(), first)]);
    first.release();
    await Promise.all([
      expect(both).rejects.toThrow('has been rolled back'),
      single.query('select'),
    ]);
  });

  it('a client refuses a cancel that was waiting for a lock', async () => {
    const [client, other] = [await checkOut(), await checkOut()];
    await Promise.all([client.query('begin'), other.query('begin')]);
    await other.query('select from trunkline.messages for update');
    const spy = vi.spyOn(trunkline, 'cancelMessages');
    const refused = expect(job().cancel(message.messageId, client)).rejects.toThrow('rolled back');
    await vi.waitUntil(() => spy.mock.settledResults[0]?.type === 'fulfilled', {
      interval: 1,
      timeout: 10_000,
    });
    spy.mockRestore();
    await client.query('rollback');
    await refused.finally(() => other.query('rollback'));
  });

  it('a client still reads, and reports a failure', async () => {
    const client = await checkOut();
    await client.query('begin');
    const [, status, outcome] = await Promise.all([
      client.query('rollback'),
      trunkline.messageStatus({ queueName, messageId: message.messageId }, client),
      trunkline.failMessage({ ...receipt(), error: 'No.' }, client),
    ]);
    expect([status.phase, outcome]).toEqual(['running', 'retrying']);
  });
});

it.each([
  ['no transaction', []],
  ['a commit', ['begin', 'commit']],
  ['a rollback without a transaction', ['select', 'rollback']],
  ['a rollback to a savepoint', ['begin', 'savepoint a', 'rollback to a']],
  ['a rollback and a new transaction', ['begin', 'rollback', 'begin']],
  ['a rollback and a later commit', ['begin', 'rollback', 'begin', 'commit']],
])('sends after %s', async (_name, statements) => {
  const client = await checkOut();
  await Promise.all([...statements.map((text) => client.query(text)), send(client)]);
  await send(client);
  await client.query('commit');
  expect(await countMessages()).toBe(2);
});
