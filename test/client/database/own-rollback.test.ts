import { Client, type ClientBase, Pool } from 'pg';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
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

async function checkOut(): Promise<ClientBase> {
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
    await trunkline.deleteMessage({ queueName, receiptHandle }, client);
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
