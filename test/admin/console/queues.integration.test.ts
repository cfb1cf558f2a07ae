import { Validator } from '@seriousme/openapi-schema-validator';
import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { createQueue, receive, send } from '../../support/sql-api-calls.ts';
import { openConsole } from './console-port.ts';

/** The console's API where nobody has to sign in. */

const database = useDatabase();
const { pool } = database;

const fifo = { FifoQueue: true, ContentBasedDeduplication: true };

it('shows queues with their figures, attributes and tags', async () => {
  const call = await openConsole(database);
  const dead = await createQueue(pool);
  const RedrivePolicy = JSON.stringify({
    deadLetterTargetArn: `arn:aws:sqs:us-east-1:000000000000:${dead}`,
    maxReceiveCount: 3,
  });
  const input = { QueueName: 'orders', Attributes: { RedrivePolicy }, tags: { team: 'shop' } };
  const url = 'http://127.0.0.1:9324/000000000000/orders';
  expect(await call('actions/CreateQueue', { body: input })).toMatchObject({
    status: 200,
    body: { QueueUrl: url },
  });
  await send(pool, dead, 'letter');
  for (const body of ['first', 'second', 'third']) {
    await send(pool, 'orders', body);
  }

  const { body: list } = await call('queues?search=ORD');
  expect(list).toMatchObject({ hasMore: false, queues: [{ name: 'orders', url, visible: 3 }] });
  expect(list.queues[0]).toMatchObject({ deadLetterQueue: dead, deadLettersWaiting: 1 });
  expect(list.queues[0].lastHour).toHaveLength(30);
  expect(list.queues[0].lastHour.at(-1)).toBe(3);

  await receive(pool, 'orders');
  const { body: details, headers } = await call('queues/orders');
  expect(headers.get('content-security-policy')).toMatch(/^default-src 'self';/);
  expect(details).toMatchObject({ type: 'standard', visible: 2, inFlight: 1, delayed: 0 });
  expect(details).toMatchObject({ tags: { team: 'shop' }, attributes: { RedrivePolicy } });
  expect((await call(`queues/${dead}`)).body.sourceQueues).toEqual(['orders']);
});

it('names the range of an attribute whose value it refuses', async () => {
  const call = await openConsole(database);
  const QueueUrl = `http://127.0.0.1:9324/000000000000/${await createQueue(pool)}`;
  for (const [Attributes, range] of [
    [{ VisibilityTimeout: '46800' }, 'seconds from 0 to 43200'],
    [{ VisibilityTimeout: '86400' }, 'seconds from 0 to 43200'],
    [{ ReceiveMessageWaitTimeSeconds: '60' }, 'seconds from 0 to 20'],
    [{ MaximumMessageSize: '1' }, 'bytes from 1024 to'],
  ] as const) {
    const { body } = await call('actions/SetQueueAttributes', { body: { QueueUrl, Attributes } });
    expect(body).toEqual({
      code: 'InvalidAttributeValue',
      message: expect.stringContaining(range),
    });
  }
});

it('shows the history of a queue, with rates', async () => {
  const call = await openConsole(database);
  const name = await createQueue(pool);
  await pool.query(
    `insert into trunkline.queue_statistics
    select
      account_id, name, date_trunc('minute', statement_timestamp()) - minutes * interval '1 minute', id,
      10 - minutes, 0, 0, 100 - 6 * minutes, 90 - 5 * minutes, '-infinity', null
    from trunkline.queues
    cross join unnest(array[5, 4, 2]) as minutes
    where name = $1`,
    [name],
  );
  const { body } = await call(`queues/${name}/history?hours=1`);
  // What was not sampled is as it was before. Another minute may have begun meanwhile.
  const points: { visible: number; inPerMinute: number | null }[] = body.points.slice(0, 5);
  expect(points.map(({ visible }) => visible)).toEqual([5, 6, 6, 8, 8]);
  expect(points.map(({ inPerMinute }) => inPerMinute)).toEqual([null, 6, 0, 12, 0]);
});

it('finds messages by state, group and id, and shows what blocks a group', async () => {
  const call = await openConsole(database);
  const name = await createQueue(pool, fifo);
  const sent = [];
  for (const body of ['a 1', 'a 2', 'b 1', 'b 2']) {
    sent.push(await send(pool, name, body, { message_group_id: body.slice(0, 1) }));
  }
  await receive(pool, name, { visibility_timeout: 600 });
  const bodies = async (query: string) => {
    const { messages } = (await call(`queues/${name}/messages?${query}`)).body;
    return messages.map(({ body }: { body: string }) => body);
  };
  expect(await bodies('state=in_flight')).toEqual(['a 1']);
  expect(await bodies('group=b')).toEqual(['b 1', 'b 2']);
  expect(await bodies('group=b&newest=true&limit=1')).toEqual(['b 2']);
  expect(await bodies(`id=${sent[2]?.message_id}`)).toEqual(['b 1']);
  expect(await bodies(`id=${sent[3]?.sequence_number}`)).toEqual(['b 2']);
  for (const id of ['made-up', '9223372036854775808', '99999999999999999999']) {
    expect((await call(`queues/${name}/messages?id=${id}`)).status).toBe(400);
  }

  const { groups } = (await call(`queues/${name}/groups?blocked=true`)).body;
  expect(groups).toMatchObject([
    { messageGroupId: 'a', depth: 2, firstMessageId: sent[0]?.message_id },
  ]);
  expect((await call(`queues/${name}/groups?search=b`)).body.groups).toHaveLength(1);
});

it('deletes and moves selected messages, and leaves those in flight', async () => {
  const call = await openConsole(database);
  const [name, other] = [await createQueue(pool), await createQueue(pool)];
  for (const body of ['received', 'poison', 'wanted']) {
    await send(pool, name, body);
  }
  await receive(pool, name);
  const { messages } = (await call(`queues/${name}/messages?limit=10`)).body;
  const idOf = (body: string) => messages.find((one: { body: string }) => one.body === body)?.id;
  const removed = { body: { ids: [idOf('received'), idOf('poison')] } };
  expect((await call(`queues/${name}/messages/delete`, removed)).body).toEqual({
    done: 1,
    inFlight: 1,
    missing: 0,
    busy: 0,
  });
  const moved = { body: { ids: [idOf('wanted')], to: other } };
  expect((await call(`queues/${name}/messages/move`, moved)).body).toMatchObject({ done: 1 });
  expect((await call(`queues/${other}/messages.ndjson`)).body).toBe(
    '{"MessageBody":"wanted","DelaySeconds":0}\n',
  );
  const wrong = { body: { ids: ['1'], to: await createQueue(pool, fifo) } };
  expect((await call(`queues/${name}/messages/move`, wrong)).status).toBe(400);
});

it("fails with SQS's codes and statuses", async () => {
  const call = await openConsole(database);
  const gone = { code: 'QueueDoesNotExist', message: 'The specified queue does not exist.' };
  expect(await call('queues/none')).toMatchObject({ status: 400, body: gone });
  const body = { QueueUrl: 'none' };
  expect(await call('actions/PurgeQueue', { body })).toMatchObject({ status: 400, body: gone });
  expect(await call('actions/MadeUp', { body })).toMatchObject({ status: 404 });
  expect(await call('queues?limit=0')).toMatchObject({
    status: 400,
    body: { code: 'InvalidParameterValue' },
  });
});

it('refuses pages of other sites, and names that such a site may have given this machine', async () => {
  const call = await openConsole(database, { trustedProxies: ['127.0.0.1'] });
  const status = async (headers: Record<string, string>) =>
    (await call('queues', { headers })).status;
  expect(await status({ 'sec-fetch-site': 'cross-site' })).toBe(403);
  expect(await status({ origin: 'https://example.com' })).toBe(403);
  expect(await status({ 'sec-fetch-site': 'same-origin' })).toBe(200);
  expect(await status({ 'x-forwarded-host': 'pages.example.com' })).toBe(403);
  expect(await status({ 'x-forwarded-host': 'localhost:9325' })).toBe(200);
});

it('needs an access key where others reach its port, though the server is open on loopback', async () => {
  const call = await openConsole(database, {}, { TRUNKLINE_ADMIN_HOST: '0.0.0.0' });
  expect((await call('queues')).status).toBe(401);
});

it('shows what doctor finds, and changes nothing when it is read-only', async () => {
  const call = await openConsole(database, { console: 'read-only' });
  const { findings } = (await call('health')).body;
  expect(findings).toContainEqual({ level: 'ok', about: 'autovacuum', text: 'It is on.' });
  const name = await createQueue(pool);
  const input = { body: { QueueUrl: name } };
  expect((await call('session')).body).toMatchObject({ isReadOnly: true });
  expect((await call('actions/GetQueueAttributes', input)).status).toBe(200);
  expect((await call('actions/ReceiveMessage', input)).status).toBe(403);
  expect((await call(`queues/${name}/messages/delete`, { body: { ids: ['1'] } })).status).toBe(403);
});

it('is described by a valid OpenAPI document', async () => {
  const call = await openConsole(database);
  const { body } = await call('openapi.json');
  expect(await new Validator().validate(body)).toEqual({ valid: true });
  expect(Object.keys(body.paths)).toContain('/console/api/actions/SendMessage');
});
