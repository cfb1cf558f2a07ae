import { randomUUID } from 'node:crypto';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { exportMessages } from '../../src/postgres/stores/export-messages.ts';
import { QueueStore } from '../../src/postgres/stores/queue-store.ts';
import type { Server } from '../../src/server/server.ts';
import { callerOf, startAdminPort } from '../admin/console/console-port.ts';
import { jsonClient } from '../support/clients.ts';
import { useDatabase } from '../support/database.ts';
import { inMainDatabase } from '../support/other-databases.ts';
import { openServer } from '../support/server.ts';
import { unlimitedWait, useWaitingPolls } from '../support/server-events.ts';
import { requireDefined } from '../support/values.ts';

/**
 * Two queues exchange their names here. To a server, that looks as if a restored database with other IDs had taken the
 * place of its own, behind a pooler that keeps the connections open.
 */

const database = useDatabase();
const { pool } = database;
const polls = useWaitingPolls();
const accountId = '000000000000';
let server: Server;
let admin: Awaited<ReturnType<typeof startAdminPort>>;
let sqs: ReturnType<typeof jsonClient>;

beforeAll(async () => {
  server = await openServer(database.url);
  admin = await startAdminPort(database);
  sqs = jsonClient(server.url);
});
afterAll(() => Promise.all([server.close(), admin.close()]));
afterEach(() => void vi.restoreAllMocks());

async function createQueue(suffix = ''): Promise<string> {
  const name = randomUUID() + suffix;
  const attributes = suffix ? { FifoQueue: true, ContentBasedDeduplication: true } : {};
  await pool.query('select trunkline.create_queue($1, $2)', [name, attributes]);
  await pool.query('update trunkline.queues set tags = $2 where name = $1', [name, inMainDatabase]);
  return name;
}

async function send(name: string, body: string): Promise<void> {
  await pool.query(`select trunkline.send($1, $2, message_group_id => 'group')`, [name, body]);
}

async function exchange(one: string, other: string): Promise<void> {
  await pool.query(
    `update trunkline.queues set name = 'aside' where name = '${one}';
    update trunkline.queues set name = '${one}' where name = '${other}';
    update trunkline.queues set name = '${other}' where name = 'aside'`,
  );
}

/** Makes a change right after the next lookup, as if the request then waited for a connection. */
function afterLookup(change: () => Promise<unknown>): void {
  const { findQueue } = QueueStore.prototype;
  vi.spyOn(QueueStore.prototype, 'findQueue').mockImplementationOnce(async function (
    this: QueueStore,
    ...request
  ) {
    const queue = await findQueue.apply(this, request);
    await change();
    return queue;
  });
}

const urlOf = (name: string) => `${server.url}/${accountId}/${name}`;

async function bodiesIn(name: string): Promise<string[]> {
  const { rows } = await pool.query(
    `select body from trunkline.messages join trunkline.queues as queue on queue.id = queue_id
    where name = $1 order by body`,
    [name],
  );
  return rows.map(({ body }) => body);
}

async function contentsOf(id: string): Promise<unknown> {
  const { rows } = await pool.query(
    `select
      (select to_jsonb(queue) - 'name' from trunkline.queues as queue where id = $1) as queue,
      (select jsonb_agg(message) from trunkline.messages as message where queue_id = $1) as messages`,
    [id],
  );
  return rows;
}

const find = async (name: string) =>
  requireDefined(await server.engine.databases.findQueue({ accountId, name }));

describe.each(['', '.fifo'])('A queue%s whose ID has gone to another queue', (suffix) => {
  it('gets its own messages, and delivers no others', async () => {
    const [emails, charges] = [await createQueue(suffix), await createQueue(suffix)];
    await send(emails, 'charge');
    afterLookup(() => exchange(emails, charges));
    await sqs.sendMessage({ QueueUrl: urlOf(emails), MessageBody: 'email', MessageGroupId: 'a' });
    expect([await bodiesIn(emails), await bodiesIn(charges)]).toEqual([['email'], ['charge']]);

    afterLookup(() => exchange(emails, charges));
    expect((await sqs.receiveMessage({ QueueUrl: urlOf(charges) })).Messages).toMatchObject([
      { Body: 'email' },
    ]);
  });

  it('answers a waiting poll with its own message', async () => {
    const [emails, charges] = [await createQueue(suffix), await createQueue(suffix)];
    const poll = sqs.receiveMessage({ QueueUrl: urlOf(emails), WaitTimeSeconds: unlimitedWait() });
    await polls.untilWaiting(emails);
    await exchange(emails, charges);
    await send(charges, 'charge');
    await send(emails, 'email');
    expect((await poll).Messages).toMatchObject([{ Body: 'email' }]);
  });

  it('shares no statement with the requests for that queue', async () => {
    const [emails, charges] = [await createQueue(suffix), await createQueue(suffix)];
    await send(emails, 'charge');
    const stale = await find(emails);
    await exchange(emails, charges);
    const queues = [await find(charges), stale];
    const { messages } = stale.home;
    const request = { limit: 1, visibilityTimeoutSeconds: undefined, attemptId: undefined };
    const results = [
      ...(await Promise.allSettled(
        queues.map((queue) => messages.receive(queue, request, () => true)),
      )),
      ...(await Promise.allSettled(queues.map((queue) => messages.delete(queue, ['handle'])))),
    ];
    const refused = { reason: { code: 'TQ001' } };
    expect(results).toMatchObject([
      { value: [{ body: 'charge' }] },
      refused,
      { value: ['invalid'] },
      refused,
    ]);
  });
});

describe('A request that has looked up an ID', () => {
  type Request = (name: string, messageIds: string[]) => Promise<unknown>;
  const inConsole =
    (path: string, toBody: (ids: string[]) => object | Promise<object>): Request =>
    async (name, ids) => {
      const answer = await callerOf(admin.url)(`queues/${name}/${path}`, {
        body: await toBody(ids),
      });
      expect(answer).toMatchObject({ status: 200 });
    };

  it.each<[string, Request]>([
    ['PurgeQueue', (name) => sqs.purgeQueue({ QueueUrl: urlOf(name) })],
    ['DeleteQueue', (name) => sqs.deleteQueue({ QueueUrl: urlOf(name) })],
    ['TagQueue', (name) => sqs.tagQueue({ QueueUrl: urlOf(name), Tags: { team: 'mail' } })],
    [
      'SetQueueAttributes',
      (name) =>
        sqs.setQueueAttributes({ QueueUrl: urlOf(name), Attributes: { DelaySeconds: '5' } }),
    ],
    ['a pause in the console', inConsole('pause', () => ({}))],
    ['a deletion in the console', inConsole('messages/delete', (ids) => ({ ids }))],
    [
      'a move in the console',
      inConsole('messages/move', async (ids) => ({ ids, to: await createQueue() })),
    ],
    [
      'a discard in the console',
      inConsole('messages/discard', () => ({ filter: { text: 'charge' }, isDryRun: false })),
    ],
  ])('leaves its new owner alone: %s', async (_action, request) => {
    const [emails, charges] = [await createQueue(), await createQueue()];
    await send(emails, 'charge');
    const { id } = await find(emails);
    const { rows } = await pool.query('select id from trunkline.messages where queue_id = $1', [
      id,
    ]);
    const before = await contentsOf(id);
    afterLookup(() => exchange(emails, charges));
    await request(
      emails,
      rows.map((row) => row.id),
    );
    expect(await contentsOf(id)).toEqual(before);
  });

  it('replays nothing in its new owner', async () => {
    const [emails, charges] = [await createQueue(), await createQueue()];
    const stale = await find(emails);
    await stale.home.store.setArchiveRetention(stale, 3_600);
    await send(emails, 'charge');
    const { Messages } = await sqs.receiveMessage({ QueueUrl: urlOf(emails) });
    await sqs.deleteMessage({
      QueueUrl: urlOf(emails),
      ReceiptHandle: Messages?.[0]?.ReceiptHandle,
    });
    afterLookup(() => exchange(emails, charges));
    await callerOf(admin.url)(`queues/${emails}/messages/replay`, {
      body: { filter: { text: 'charge' }, isDryRun: false },
    });
    expect(await bodiesIn(charges)).toEqual([]);
  });

  it('reads neither the attributes, nor the tags, nor the messages of its new owner', async () => {
    const [emails, charges] = [await createQueue(), await createQueue()];
    await send(emails, 'charge');
    const stale = await find(emails);
    await exchange(emails, charges);
    const { store } = stale.home;
    await expect(
      store.describeQueue(stale, { region: 'us-east-1', names: ['All'] }),
    ).rejects.toMatchObject({ code: 'TQ001' });
    await expect(store.listQueueTags(stale)).rejects.toMatchObject({ code: 'TQ001' });
    expect(await exportMessages(pool, stale).next()).toMatchObject({ done: true });
  });

  it('does not take a queue of the same name in another account for its own', async () => {
    const emails = await createQueue();
    await send(emails, 'of another account');
    const stale = await find(emails);
    await pool.query(`update trunkline.queues set account_id = '111111111111' where id = $1`, [
      stale.id,
    ]);
    const { messages, store } = stale.home;
    await expect(messages.delete(stale, ['handle'])).rejects.toMatchObject({ code: 'TQ001' });
    await expect(store.purgeQueue(stale)).rejects.toMatchObject({ code: 'TQ001' });
    expect(await exportMessages(pool, stale).next()).toMatchObject({ done: true });
  });
});
