import { once } from 'node:events';
import { connect } from 'node:net';
import rateLimit from '@fastify/rate-limit';
import swagger from '@fastify/swagger';
import fastify from 'fastify';
import { Pool, types } from 'pg';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import trunkline from '../../../src/entries/fastify/index.ts';
import { jsonClient, queryClient } from '../../support/clients.ts';
import { useDatabase } from '../../support/database.ts';
import { collectingLogger, mount } from './mounted.ts';

const database = useDatabase();
const empty = useDatabase({ isMigrated: false });

async function createQueue(queueName: string, messageBody?: string) {
  const library = new Trunkline(database.pool);
  await library.createQueue({ queueName, attributes: { VisibilityTimeout: 600 } });
  if (messageBody !== undefined) {
    await library.sendMessage({ queueName, messageBody });
  }
  return library;
}

describe("An application's hooks", () => {
  it.each([
    [{ statusCode: 401 }, 'AccessDenied'],
    [{ status: 403 }, 'AccessDenied'],
    [{ statusCode: 429 }, 'RequestThrottled'],
    [{ statusCode: 503 }, 'ServiceUnavailable'],
    [{}, 'InternalFailure'],
  ])('refuse a request with %j, which becomes %s', async (fields, Code) => {
    const app = fastify().addHook('onRequest', async () => {
      throw Object.assign(new Error('A private reason.'), fields);
    });
    const endpoint = `${await mount(app, { pool: database.pool })}/sqs`;
    const expected = { Code, message: expect.not.stringContaining('private') };
    await expect(jsonClient(endpoint).listQueues({})).rejects.toMatchObject(expected);
    await expect(queryClient(endpoint).listQueues({})).rejects.toMatchObject(expected);
  });

  it('may set the status on the reply', async () => {
    const app = fastify().addHook('preHandler', (_request, reply, done) => {
      reply.status(401);
      done(new Error('No.'));
    });
    await mount(app, { pool: database.pool });
    expect((await app.inject('/sqs?Action=ListQueues')).body).toContain('AccessDenied');
    expect((await app.inject({ method: 'HEAD', url: '/sqs' })).statusCode).toBe(403);
  });

  it('keep the Retry-After of a rate limit', async () => {
    const app = fastify();
    await app.register(rateLimit, { max: 1, timeWindow: 3_600_000 });
    await mount(app, { pool: database.pool });
    await app.inject('/sqs?Action=ListQueues');
    const { body, headers } = await app.inject('/sqs?Action=ListQueues');
    expect(body).toContain('RequestThrottled');
    expect(Number(headers['retry-after'])).toBeGreaterThan(3_000);
  });
});

describe("An application's timeouts", () => {
  it.each([{ connectionTimeout: 1_000 }, { handlerTimeout: 1_000 }])(
    'let a long poll finish despite %j',
    async (timeouts) => {
      await createQueue('slow');
      const origin = await mount(fastify(timeouts), { pool: database.pool });
      const poll = await fetch(`${origin}/sqs/slow?Action=ReceiveMessage&WaitTimeSeconds=2`);
      expect(poll.status).toBe(200);
    },
  );

  it('still apply to its own routes, on a connection that the API has used', async () => {
    const app = fastify({ connectionTimeout: 7_000, handlerTimeout: 8_000 });
    app.get('/own', async ({ socket, routeOptions }) => [
      socket.timeout,
      routeOptions.handlerTimeout,
    ]);
    const { port } = new URL(await mount(app, { pool: database.pool }));
    const socket = connect(Number(port), '127.0.0.1').setEncoding('utf8');
    onTestFinished(() => void socket.destroy());
    socket.write('GET /sqs?Action=ListQueues HTTP/1.1\r\nHost: a\r\n\r\n');
    await once(socket, 'data');
    socket.write('GET /own HTTP/1.1\r\nHost: a\r\n\r\n');
    expect((await once(socket, 'data'))[0]).toContain('[7000,8000]');
  });

  it('hide no message if they respond in place of a poll', async () => {
    const library = await createQueue('cut');
    const app = fastify().addHook('onRequest', async (_request, reply) => {
      setTimeout(() => reply.status(504).send(), 100);
    });
    const origin = await mount(app, { pool: database.pool });
    const poll = await fetch(`${origin}/sqs/cut?Action=ReceiveMessage&WaitTimeSeconds=20`);
    expect(poll.status).toBe(504);
    const version = `select xmin::text from trunkline.messages where body = 'late'`;
    const sent = await library.transaction(async (transaction) => {
      await library.sendMessage({ queueName: 'cut', messageBody: 'late' }, transaction);
      return (await transaction.query(version)).rows;
    });
    // The poll goes on, receives the message, and gives it back.
    await expect.poll(async () => (await database.pool.query(version)).rows).not.toEqual(sent);
    await expect
      .poll(() => library.receiveMessages({ queueName: 'cut' }))
      .toMatchObject([{ body: 'late' }]);
  });
});

describe('The plugin in an application', () => {
  it("ignores the parsers of the application's pool", async () => {
    const pool = new Pool({ connectionString: database.url, max: 2 });
    pool.on('connect', (client) => {
      client.setTypeParser(types.builtins.INT8, BigInt);
      client.setTypeParser(types.builtins.JSONB, String);
    });
    onTestFinished(() => pool.end());
    const sqs = jsonClient(`${await mount(fastify(), { pool })}/sqs`);
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'parsed', tags: { team: 'a' } });
    await sqs.sendMessage({ QueueUrl, MessageBody: 'parsed' });
    const { Messages } = await sqs.receiveMessage({ QueueUrl, AttributeNames: ['All'] });
    expect(Messages?.[0]?.Attributes?.SentTimestamp).toMatch(/^\d{13}$/);
    expect((await sqs.listQueueTags({ QueueUrl })).Tags).toEqual({ team: 'a' });
    expect((await pool.query('select 1::int8 as one')).rows).toEqual([{ one: 1n }]);
  });

  it('changes nothing for HEAD, but passes a health check', async () => {
    const library = await createQueue('head', 'kept');
    const origin = await mount(fastify(), { pool: database.pool });
    const head = async (path: string) => (await fetch(origin + path, { method: 'HEAD' })).status;
    for (const action of ['ReceiveMessage', 'SendMessage&MessageBody=new', 'DeleteQueue']) {
      expect(await head(`/sqs/head?Action=${action}`)).toBe(404);
    }
    expect(await head('/sqs?Action=CreateTopic&Name=head')).toBe(404);
    expect(await head('/sqs?Action=ListQueues')).toBe(200);
    expect(await head('/sqs/head?Action=GetQueueAttributes')).toBe(200);
    expect(
      await library.receiveMessages({ queueName: 'head', maxNumberOfMessages: 10 }),
    ).toMatchObject([{ body: 'kept' }]);
  });

  it("stays out of the application's OpenAPI document", async () => {
    const app = fastify();
    await app.register(swagger, { openapi: {} });
    app.get('/orders', async () => []);
    await mount(app, { pool: database.pool });
    expect(Object.keys(app.swagger().paths ?? {})).toEqual(['/orders']);
  });

  it("shows no schema to the application's hooks and transforms", async () => {
    const schemas = new Set();
    const app = fastify().addHook('onRoute', ({ schema }) => void schemas.add(schema));
    await app.register(swagger, {
      transform({ schema, url }) {
        schemas.add(schema);
        return { schema, url };
      },
    });
    await mount(app, { pool: database.pool });
    expect(app.swagger().paths).toEqual({});
    expect([...schemas]).toEqual([undefined]);
  });

  it('logs its requests at logLevel', async () => {
    const lines: { level: number; msg: string }[] = [];
    const app = fastify(collectingLogger(lines)).get('/orders', async () => []);
    await mount(app, { pool: database.pool, logLevel: 'warn' });
    await app.inject('/sqs?Action=ListQueues');
    await app.inject('/orders');
    expect(lines.filter(({ msg }) => msg === 'incoming request')).toMatchObject([
      { req: { url: '/orders' } },
    ]);
  });

  it('says what to do if the schema is missing', async () => {
    await expect(
      fastify().register(trunkline, { accessKeys: false, pool: empty.pool }).ready(),
    ).rejects.toThrow(/^The schema trunkline is missing.*trunkline migrate/);
  });

  it.each([
    [{ prefix: '/sqs/' }, 'http://localhost:80/sqs'],
    [{ baseUrl: 'https://example.com/queues/' }, 'https://example.com/queues'],
  ])('builds queue URLs without // from %j, and accepts the old ones', async (options, base) => {
    await createQueue('slash');
    const app = fastify();
    const origin = await mount(app, { pool: database.pool, ...options });
    expect((await app.inject('/sqs/?Action=GetQueueUrl&QueueName=slash')).body).toContain(
      `>${base}/000000000000/slash<`,
    );
    const QueueUrl = `${origin}/sqs//000000000000/slash`;
    await jsonClient(`${origin}/sqs/`).listQueueTags({ QueueUrl });
    expect((await fetch(`${QueueUrl}?Action=ListQueueTags`)).status).toBe(200);
  });

  it('serves nothing outside a prefix that ends with a slash', async () => {
    const app = fastify();
    await mount(app, { pool: database.pool, prefix: '/sqs/' });
    expect((await app.inject('/sqs?Action=ListQueues')).statusCode).toBe(404);
  });
});
