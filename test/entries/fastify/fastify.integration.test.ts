import { once } from 'node:events';
import { connect } from 'node:http2';
import { text } from 'node:stream/consumers';
import fastify, { type FastifyInstance } from 'fastify';
import { Pool } from 'pg';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import trunkline from '../../../src/entries/fastify/index.ts';
import { jsonClient } from '../../support/clients.ts';
import { useDatabase } from '../../support/database.ts';

const database = useDatabase();
let app: FastifyInstance;
let url: string;

/** An application with routes, a parser and an error handler of its own. */
beforeEach(async () => {
  app = fastify();
  app.addContentTypeParser('application/x-yaml', { parseAs: 'string' }, (_request, body, done) => {
    done(null, { yaml: body });
  });
  app.setErrorHandler((_error, _request, reply) => reply.status(418).send({ host: 'error' }));
  app.setNotFoundHandler((_request, reply) => reply.status(404).send({ host: 'not found' }));
  await app.register(trunkline, { accessKeys: false, pool: database.pool, prefix: '/queues' });
  app.post('/echo', async (request) => request.body);
  app.get('/fails', async () => {
    throw new Error('no');
  });
  app.post('/orders', async (request) => {
    const sent = await app.trunkline.sendMessage({
      queueName: 'orders',
      messageBody: JSON.stringify(request.body),
    });
    return { messageId: sent.messageId };
  });
  url = await app.listen({ port: 0 });
});
afterEach(() => app.close());

describe('The Fastify plugin', () => {
  it('answers an SDK below its prefix', async () => {
    const sqs = jsonClient(`${url}/queues`);
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'sdk' });
    expect(QueueUrl).toBe(`${url}/queues/000000000000/sdk`);
    await sqs.sendMessage({ QueueUrl, MessageBody: '{"a": 1}' });
    const { Messages } = await sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 1 });
    expect(Messages?.map(({ Body }) => Body)).toEqual(['{"a": 1}']);
    await expect(sqs.sendMessage({ QueueUrl, MessageBody: '' })).rejects.toMatchObject({
      name: 'MissingParameter',
    });
    sqs.destroy();
  });

  it.each(['/queues', '/queues/', '/queues/000000000000/any'])(
    'answers the Query protocol on %s',
    async (path) => {
      const answer = await app.inject({
        method: 'POST',
        url: path,
        headers: { 'content-type': 'application/x-www-form-urlencoded' },
        payload: 'Action=GetQueueUrl&QueueName=nowhere',
      });
      expect(answer.statusCode).toBe(400);
      expect(answer.body).toContain('<Code>');
    },
  );

  it.each(['/queues', '/queues/'])('explains itself to a browser at %s', async (path) => {
    const { statusCode, body } = await app.inject({ url: path, headers: { accept: 'text/html' } });
    expect([statusCode, body]).toEqual([200, expect.stringContaining('Amazon SQS on PostgreSQL')]);
  });

  it.each(['/queues/queue/elastic', '/queues/queue/elastic/', '/queues/000000000000/elastic/'])(
    'finds a queue at %s',
    async (path) => {
      await app.trunkline.createQueue({ queueName: 'elastic' });
      const onPath = await app.inject(`${path}?Action=SendMessage&MessageBody=x`);
      expect(onPath.statusCode).toBe(200);
      const sqs = jsonClient(`${url}/queues`);
      const sent = await sqs.sendMessage({ QueueUrl: `${url}${path}`, MessageBody: 'x' });
      expect(sent.MessageId).toBeDefined();
      sqs.destroy();
    },
  );

  it('finds a queue by its name after the prefix, but not by the prefix itself', async () => {
    await app.trunkline.createQueue({ queueName: 'queues' });
    expect((await app.inject('/queues?Action=DeleteQueue')).body).toContain('NonExistentQueue');
    expect((await app.inject('/queues/queues?Action=DeleteQueue')).statusCode).toBe(200);
  });

  it('refuses a root path as its prefix', async () => {
    const rootless = fastify();
    await expect(
      rootless.register(trunkline, { accessKeys: false, pool: database.pool, prefix: '/' }).ready(),
    ).rejects.toThrow('The prefix must be a path such as /sqs');
  });

  it("gives the application the library on the application's pool", async () => {
    await app.trunkline.createQueue({ queueName: 'orders' });
    const { messageId } = (
      await app.inject({ method: 'POST', url: '/orders', payload: { id: 7 } })
    ).json();
    const sqs = jsonClient(`${url}/queues`);
    const { QueueUrl } = await sqs.getQueueUrl({ QueueName: 'orders' });
    const { Messages } = await sqs.receiveMessage({ QueueUrl });
    expect(Messages?.[0]).toMatchObject({ MessageId: messageId, Body: '{"id":7}' });
    sqs.destroy();
  });

  it('leaves parsers, errors and unknown routes of the application alone', async () => {
    const post = (contentType: string, payload: string) =>
      app.inject({
        method: 'POST',
        url: '/echo',
        headers: { 'content-type': contentType },
        payload,
      });
    expect((await post('application/json', '{"a":1}')).json()).toEqual({ a: 1 });
    expect((await post('application/x-yaml', 'a: 1')).json()).toEqual({ yaml: 'a: 1' });
    expect((await app.inject('/fails')).json()).toEqual({ host: 'error' });
    expect((await app.inject('/nowhere')).json()).toEqual({ host: 'not found' });
  });

  it('lets hooks of the application guard the API', async () => {
    const guarded = fastify();
    guarded.addHook('onRequest', async (request, reply) => {
      if (request.headers.authorization !== 'secret') {
        await reply.status(401).send({ host: 'refused' });
      }
    });
    await guarded.register(trunkline, {
      accessKeys: false,
      pool: database.pool,
      prefix: '/queues',
    });
    const list = { method: 'GET', url: '/queues/?Action=ListQueues' } as const;
    expect((await guarded.inject(list)).statusCode).toBe(401);
    expect(
      (await guarded.inject({ ...list, headers: { authorization: 'secret' } })).statusCode,
    ).toBe(200);
    await guarded.close();
  });

  it('passes a large response to the hooks of the application as a string', async () => {
    const hooked = fastify();
    hooked.addHook('onSend', async (_request, _reply, payload: string) =>
      payload.replaceAll('~', '!!'),
    );
    hooked.addHook('onRoute', (route) => {
      route.onSend = [route.onSend ?? []]
        .flat()
        .concat((_request, _reply, payload, done) => done(null, String(payload)));
    });
    await hooked.register(trunkline, { accessKeys: false, pool: database.pool });
    await hooked.trunkline.createQueue({ queueName: 'large' });
    await hooked.trunkline.sendMessage({ queueName: 'large', messageBody: '~'.repeat(200_000) });
    const { body } = await hooked.inject('/sqs/large?Action=ReceiveMessage');
    expect(/<Body>(!*)</.exec(body)?.[1]).toHaveLength(400_000);
    await hooked.close();
  });

  it('keeps the body limit and the trailers that the application sets', async () => {
    const hooked = fastify();
    hooked.addHook('onRoute', (route) => {
      route.bodyLimit = 1_000;
    });
    const payloads: unknown[] = [];
    hooked.addHook('onRequest', async (_request, reply) => {
      reply.trailer('x-count', async (_reply: unknown, payload: unknown) =>
        String(payloads.push(payload)),
      );
    });
    await hooked.register(trunkline, { accessKeys: false, pool: database.pool });
    await hooked.trunkline.createQueue({ queueName: 'hooked' });
    await hooked.trunkline.sendMessage({ queueName: 'hooked', messageBody: 'x'.repeat(200_000) });
    const url = `${await hooked.listen({ port: 0 })}/sqs/hooked`;
    const body = new URLSearchParams({ Action: 'SendMessage', MessageBody: 'x'.repeat(2_000) });
    expect.soft((await fetch(url, { method: 'POST', body })).status).toBe(413);
    const received = await (await fetch(`${url}?Action=ReceiveMessage`)).text();
    expect(received.length).toBeGreaterThan(200_000);
    expect(payloads.at(-1) === received).toBe(true);
    await hooked.close();
  });

  it('gives back over HTTP/2 only what it could not deliver', async () => {
    const http2 = fastify({ http2: true });
    await http2.register(trunkline, { accessKeys: false, pool: database.pool });
    await http2.trunkline.createQueue({
      queueName: 'http2',
      attributes: { VisibilityTimeout: 600 },
    });
    await http2.trunkline.sendMessage({ queueName: 'http2', messageBody: 'x'.repeat(1_000_000) });
    const origin = await http2.listen({ port: 0 });
    const [leaving, staying] = [connect(origin), connect(origin)];
    const poll = (seconds: number) => ({
      ':path': `/sqs/http2?Action=ReceiveMessage&WaitTimeSeconds=${seconds}`,
    });
    await once(leaving.request(poll(0)), 'response');
    leaving.destroy();
    expect((await text(staying.request(poll(20)))).length).toBeGreaterThan(1_000_000);
    expect((await text(staying.request(poll(1)))).length).toBeLessThan(1_000);
    staying.close();
    await http2.close();
  });

  it('only decorates the application if asked to', async () => {
    const bare = fastify();
    await bare.register(trunkline, { pool: database.pool, isApiOff: true });
    expect(await bare.trunkline.listQueues()).toEqual(expect.any(Array));
    expect((await bare.inject('/sqs?Action=ListQueues')).statusCode).toBe(404);
    await bare.close();
  });

  it('leaves nothing running when it cannot start', async () => {
    const pool = new Pool({ connectionString: database.url, max: 2 });
    const refused = fastify();
    const directDatabaseUrl = 'postgresql://localhost:none/queues';
    await expect(
      refused.register(trunkline, { accessKeys: false, pool, directDatabaseUrl }).ready(),
    ).rejects.toThrow('the port must be a number');
    expect({ waiting: pool.waitingCount, busy: pool.totalCount - pool.idleCount }).toEqual({
      waiting: 0,
      busy: 0,
    });
    await refused.close();
    await pool.end();
  });

  it('names the right that the API needs, and does without it when the API is off', async () => {
    const pool = new Pool({
      connectionString: database.url,
      max: 2,
      options: '-c role=trunkline_messages',
    });
    const refused = fastify();
    await expect(refused.register(trunkline, { accessKeys: false, pool }).ready()).rejects.toThrow(
      'the role that owns the schema trunkline',
    );
    await refused.close();
    const bare = fastify();
    await bare.register(trunkline, { pool, isApiOff: true });
    expect(await bare.trunkline.listQueues()).toEqual(expect.any(Array));
    await bare.close();
    await pool.end();
  });

  it('answers waiting receives when the application closes, and leaves its pool open', async () => {
    await app.trunkline.createQueue({ queueName: 'quiet' });
    const sqs = jsonClient(`${url}/queues`);
    const arrived = once(app.server, 'request');
    const waiting = sqs.receiveMessage({
      QueueUrl: `${url}/queues/000000000000/quiet`,
      WaitTimeSeconds: 20,
    });
    await arrived;
    // The receive waits when it has found nothing and holds no connection any more.
    await expect.poll(() => database.pool.idleCount).toBe(database.pool.totalCount);
    // A receive that kept waiting would get this message.
    await app.trunkline.sendMessage({ queueName: 'quiet', messageBody: 'late', delaySeconds: 18 });
    await app.close();
    expect((await waiting).Messages).toBeUndefined();
    expect((await database.pool.query('select 1 as one')).rows).toEqual([{ one: 1 }]);
    sqs.destroy();
  });
});
