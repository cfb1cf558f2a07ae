import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { SNS } from '@aws-sdk/client-sns';
import { SQS } from '@aws-sdk/client-sqs';
import { NodeHttp2Handler } from '@smithy/node-http-handler';
import fastify, { type FastifyInstance } from 'fastify';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { issueAccessKey } from '../../../src/access/issue-access-key.ts';
import { SecretCipher } from '../../../src/access/secret-cipher.ts';
import type { AccessKeyOptions } from '../../../src/entries/fastify/access-key-options.ts';
import trunkline from '../../../src/entries/fastify/index.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import { typedDatabase } from '../../../src/postgres/statements/typed-database.ts';
import { AccessKeyStore } from '../../../src/postgres/stores/access-key-store.ts';
import { jsonClient, queryClient } from '../../support/clients.ts';
import { useDatabase } from '../../support/database.ts';
import { collectingLogger, mount } from './mounted.ts';

const database = useDatabase();
const encryptionKey = randomBytes(32).toString('base64');
const rootKey = { accessKeyId: 'ROOTKEYOFTHEPLUGIN', secretAccessKey: 'the-secret-of-the-root' };
const wrongKey = { ...rootKey, secretAccessKey: 'not-the-secret-of-the-root' };
const withRoot = () => ({ pool: database.pool, accessKeys: { encryptionKey, rootKey } });
const mismatch = { name: 'SignatureDoesNotMatch' };

function createKey(Action = 'sqs:*') {
  return issueAccessKey(
    new AccessKeyStore(new StatementRunner(database.pool), typedDatabase(database.pool)),
    new SecretCipher([Buffer.from(encryptionKey, 'base64')]),
    {
      accountId: '000000000000',
      userName: 'shop',
      policy: JSON.stringify({ Statement: [{ Effect: 'Allow', Action, Resource: '*' }] }),
    },
  );
}

/** Starts a proxy that replaces the host and the path, and returns its origin. */
async function startProxy(target: () => string, rewrite: (path: string) => string) {
  const proxy = createServer((incoming, response) => {
    const url = new URL(rewrite(incoming.url ?? ''), target());
    const headers = { ...incoming.headers, host: url.host };
    incoming.pipe(
      request(url, { method: incoming.method, headers }, (upstream) => {
        upstream.pipe(response.writeHead(upstream.statusCode ?? 502, upstream.headers));
      }),
    );
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  onTestFinished(() => proxy.close().closeAllConnections());
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

beforeEach(() => database.pool.query('delete from trunkline.access_keys'));

describe('The plugin with accessKeys', () => {
  it('keeps delivering to a queue that was subscribed without keys', async () => {
    const snsAt = (origin: string) =>
      new SNS({ endpoint: `${origin}/sqs`, region: 'us-east-1', credentials: rootKey });
    const before = snsAt(await mount(fastify(), { pool: database.pool, accessKeys: false }));
    const after = snsAt(await mount(fastify(), withRoot()));
    await database.pool.query(`select trunkline.create_queue('early')`);
    const { TopicArn } = await before.createTopic({ Name: 'early' });
    await before.subscribe({
      TopicArn,
      Protocol: 'sqs',
      Endpoint: 'arn:aws:sqs:us-east-1:000000000000:early',
      Attributes: { RawMessageDelivery: 'true' },
    });
    await after.publish({ TopicArn, Message: 'kept' });
    const { rows } = await database.pool.query(
      `select body from trunkline.receive_message('early')`,
    );
    expect(rows).toEqual([{ body: 'kept' }]);
  });

  it.each([
    ['JSON', jsonClient],
    ['Query', queryClient],
  ])('checks signatures and policies over %s, under nested prefixes', async (_name, client) => {
    const endpoint = `${await mount(fastify(), withRoot(), '/api/v1')}/api/v1/sqs`;
    const as = (key: typeof rootKey) => client(endpoint, { ...key }) as SQS;
    const { QueueUrl } = await as(rootKey).createQueue({ QueueName: 'signed' });
    const sender = as(await createKey('sqs:SendMessage'));
    await sender.sendMessage({ QueueUrl, MessageBody: 'x'.repeat(100_000) });
    await expect(sender.receiveMessage({ QueueUrl })).rejects.toThrow('not authorized');
    await expect(as(wrongKey).listQueues({})).rejects.toMatchObject(mismatch);
    expect((await fetch(`${QueueUrl}?Action=ReceiveMessage`)).status).toBe(403);
  });

  it('checks the requests of SNS', async () => {
    const endpoint = `${await mount(fastify(), withRoot())}/sqs`;
    const as = (key: typeof rootKey) =>
      new SNS({ endpoint, region: 'us-east-1', credentials: { ...key }, maxAttempts: 1 });
    const { TopicArn } = await as(rootKey).createTopic({ Name: 'signed' });
    const message = { TopicArn, Message: 'x' };
    await as(await createKey('sns:Publish')).publish(message);
    await expect(as(await createKey()).publish(message)).rejects.toThrow('not authorized');
    await expect(as(wrongKey).publish(message)).rejects.toMatchObject(mismatch);
  });

  it('stays closed while there is no access key', async () => {
    const origin = await mount(fastify(), { pool: database.pool, accessKeys: { encryptionKey } });
    expect((await fetch(`${origin}/sqs?Action=ListQueues`)).status).toBe(403);
    await expect(jsonClient(`${origin}/sqs`).listQueues({})).rejects.toMatchObject({
      name: 'InvalidClientTokenId',
    });
  });

  it('decrypts secrets with the previous encryption key too', async () => {
    const accessKeys = {
      encryptionKey: randomBytes(32).toString('base64'),
      previousEncryptionKey: encryptionKey,
    };
    const origin = await mount(fastify(), { pool: database.pool, accessKeys });
    const { $metadata } = await jsonClient(`${origin}/sqs`, await createKey()).listQueues({});
    expect($metadata.httpStatusCode).toBe(200);
  });

  it('checks the signed :authority of HTTP/2', async () => {
    const app = fastify({ http2: true }) as unknown as FastifyInstance;
    const endpoint = `${await mount(app, withRoot())}/sqs`;
    const requestHandler = new NodeHttp2Handler();
    onTestFinished(() => requestHandler.destroy());
    const as = (key: typeof rootKey) =>
      new SQS({ endpoint, region: 'us-east-1', credentials: { ...key }, requestHandler });
    expect((await as(rootKey).listQueues({})).$metadata.httpStatusCode).toBe(200);
    await expect(as(wrongKey).listQueues({})).rejects.toMatchObject(mismatch);
  });

  it("checks the path from before the application's rewriteUrl", async () => {
    const app = fastify({ rewriteUrl: ({ url = '' }) => url.replace('/old', '/sqs') });
    const sqs = jsonClient(`${await mount(app, withRoot())}/old`, { ...rootKey });
    expect((await sqs.listQueues({})).$metadata.httpStatusCode).toBe(200);
  });

  it.each([
    ['/queues', '/sqs', (path: string) => path.replace('/queues', '/sqs')],
    ['/queues/', '/sqs/', (path: string) => path.replace('/queues', '/sqs')],
    ['', '/sqs', (path: string) => `/sqs${path}`],
    ['', '/sqs', (path: string) => `/sqs${path.replace(/\/$/, '')}`],
  ])('accepts a proxy that turns "%s" into "%s" (%#)', async (publicPath, prefix, rewrite) => {
    let origin = '';
    const baseUrl = `${await startProxy(() => origin, rewrite)}${publicPath}`;
    origin = await mount(fastify(), { ...withRoot(), baseUrl, prefix });
    const sqs = jsonClient(baseUrl, { ...rootKey });
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'proxied' });
    await sqs.sendMessage({ QueueUrl, MessageBody: 'x' });
    await jsonClient(baseUrl, await createKey()).listQueues({});
    await jsonClient(`${origin}${prefix}`, { ...rootKey }).listQueues({});
    const stranger = jsonClient(baseUrl, { ...wrongKey });
    await expect(stranger.listQueues({})).rejects.toMatchObject(mismatch);
  });

  it("refuses a signature for another queue's path behind a proxy", async () => {
    let origin = '';
    const redirect = (path: string) => path.replace('/queues', '/sqs').replace('/mine', '/other');
    const baseUrl = `${await startProxy(() => origin, redirect)}/queues`;
    origin = await mount(fastify(), { ...withRoot(), baseUrl });
    const listTags = (name: string) =>
      queryClient(`${baseUrl}/000000000000/${name}`, { ...rootKey }).listQueueTags({
        QueueUrl: undefined,
      });
    await expect(listTags('other')).rejects.toThrow('does not exist');
    await expect(listTags('mine')).rejects.toMatchObject(mismatch);
  });

  it.each([
    [{ encryptionKey: undefined }, 'encryptionKey'],
    [{ encryptionKey: '' }, 'encryptionKey'],
    [{ encryptionKey, previousEncryptionKey: 'short' }, 'previousEncryptionKey'],
    [{ encryptionKey, rootKey: { ...rootKey, accessKeyId: undefined } }, 'rootKey.accessKeyId'],
    [{ encryptionKey, rootKey: { ...rootKey, secretAccessKey: '' } }, 'rootKey.secretAccessKey'],
  ])('does not start with a missing or wrong value (%#)', async (accessKeys, name) => {
    const options = { pool: database.pool, accessKeys: accessKeys as never };
    await expect(fastify().register(trunkline, options).ready()).rejects.toThrow(
      `The option accessKeys.${name} must be`,
    );
  });

  it.each([true, null])('does not start with %s in place of the keys', async (accessKeys) => {
    const options = { pool: database.pool, accessKeys: accessKeys as never };
    await expect(fastify().register(trunkline, options).ready()).rejects.toThrow(
      'accessKeys must be an object or false',
    );
  });
});

describe('The check of the encryption key at startup', () => {
  const otherKey = randomBytes(32).toString('base64');

  async function logOfStartup(accessKeys: AccessKeyOptions) {
    const lines: { level: number; msg: string }[] = [];
    const app = fastify(collectingLogger(lines));
    await app.register(trunkline, { pool: database.pool, accessKeys }).ready();
    await app.close();
    return lines.filter(({ level }) => level >= 40);
  }

  it('names the access keys that a wrong key cannot decrypt, and no secret', async () => {
    const { accessKeyId, secretAccessKey } = await createKey();
    const lines = await logOfStartup({ encryptionKey: otherKey });
    expect(lines).toMatchObject([
      { level: 40, msg: expect.stringMatching(`accessKeys.encryptionKey.*${accessKeyId}`) },
    ]);
    for (const secret of [otherKey, secretAccessKey]) {
      expect(JSON.stringify(lines)).not.toContain(secret);
    }
  });

  it('is silent if either key fits', async () => {
    await createKey();
    expect(await logOfStartup({ encryptionKey })).toEqual([]);
    expect(
      await logOfStartup({ encryptionKey: otherKey, previousEncryptionKey: encryptionKey }),
    ).toEqual([]);
  });

  it('does not stop the startup if it fails', async () => {
    await database.pool.query('alter table trunkline.access_keys rename to hidden');
    onTestFinished(async () => {
      await database.pool.query('alter table trunkline.hidden rename to access_keys');
    });
    expect(await logOfStartup({ encryptionKey })).toEqual([]);
  });

  it('does not hold up the startup if it waits for a lock', async () => {
    const holder = await database.pool.connect();
    onTestFinished(() => holder.release(true));
    await holder.query('begin; lock table trunkline.access_keys');
    expect(await logOfStartup({ encryptionKey })).toEqual([]);
  });
});

describe('The plugin without accessKeys', () => {
  it('does not start', async () => {
    await expect(fastify().register(trunkline, { pool: database.pool }).ready()).rejects.toThrow(
      'needs the option accessKeys',
    );
  });

  it('serves anyone if the application says that it protects the API', async () => {
    await createKey();
    const origin = await mount(fastify(), { pool: database.pool, accessKeys: false });
    expect((await fetch(`${origin}/sqs?Action=ListQueues`)).status).toBe(200);
  });
});
