import { context, metrics, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import fastify from 'fastify';
import { expect, it, onTestFinished, vi } from 'vitest';
import { RequestTraces } from '../../src/api/http/request-traces.ts';
import {
  DatabaseSource,
  type MessageSource,
  SqsSource,
  Trunkline,
  Worker,
} from '../../src/client/index.ts';
import { openTelemetry as tracing } from '../../src/client/opentelemetry.ts';
import plugin from '../../src/entries/fastify/index.ts';
import { applyQueues } from '../../src/entries/migrate/index.ts';
import { jsonClient } from '../support/clients.ts';
import { startConsumer } from '../support/consuming.ts';
import { useDatabase } from '../support/database.ts';
import {
  type FinishedSpan,
  startMeasuring,
  startTracing,
  stopTracing,
} from '../support/opentelemetry.ts';
import { useServer } from '../support/server.ts';
import { requireDefined } from '../support/values.ts';

// Before the server starts, as an operator does it.
const exporter = startTracing();
const tracer = trace.getTracer('test');

const database = useDatabase();
const server = useServer(database);
const trunkline = new Trunkline(database.pool, { tracing });

const sources: { name: string; open(queueName: string): MessageSource }[] = [
  { name: 'database', open: (queueName) => new DatabaseSource(trunkline, queueName) },
  {
    name: 'http',
    open: (queueName) => new SqsSource(openClient(), `${server.url}/000000000000/${queueName}`),
  },
];

/** A client whose requests carry the active context, as instrumented HTTP clients send it. */
function openClient() {
  const client = jsonClient(server.url);
  client.middlewareStack.add(
    (next) => async (call) => {
      propagation.inject(context.active(), Object(call.request).headers);
      return await next(call);
    },
    { step: 'build' },
  );
  onTestFinished(() => client.destroy());
  return client;
}

/** Resolves when a span with this name has ended. */
function ended(name: string): Promise<FinishedSpan> {
  return vi.waitFor(
    () => requireDefined(exporter.getFinishedSpans().find((span) => span.name === name)),
    { timeout: 30_000 },
  );
}

/** Returns the names of a span and of those above it. */
function ancestry(span: FinishedSpan): string[] {
  const parent = exporter
    .getFinishedSpans()
    .find((other) => other.spanContext().spanId === span.parentSpanContext?.spanId);
  return [span.name, ...(parent === undefined ? [] : ancestry(parent))];
}

function linkedIds(span: FinishedSpan): string[] {
  return span.links.map((link) => link.context.spanId);
}

async function inSpan<Result>(name: string, work: () => Promise<Result>): Promise<Result> {
  return await tracer.startActiveSpan(name, (span) => work().finally(() => span.end()));
}

/** Handles the messages of a queue, each in a span of its own. */
function handle(queueName: string, source: MessageSource): void {
  startConsumer({
    source,
    tracing,
    handler: () => inSpan(`work on ${queueName}`, async () => {}),
  });
}

it.each(sources)(
  'A send by the library and its handling over $name are one trace',
  async (source) => {
    const queueName = `by-${source.name}`;
    await trunkline.createQueue({ queueName });
    const { messageId } = await inSpan('order', () =>
      trunkline.sendMessage({ queueName, messageBody: 'x' }),
    );
    handle(queueName, source.open(queueName));
    const handled = await ended(`process ${queueName}`);
    const sent = await ended(`send ${queueName}`);
    expect(ancestry(await ended(`work on ${queueName}`))).toEqual([
      `work on ${queueName}`,
      `process ${queueName}`,
      `send ${queueName}`,
      'order',
    ]);
    expect([sent.kind, handled.kind]).toEqual([SpanKind.PRODUCER, SpanKind.CONSUMER]);
    expect(linkedIds(handled)).toEqual([sent.spanContext().spanId]);
    expect(handled.attributes).toEqual({
      'messaging.system': 'aws_sqs',
      'messaging.system.name': 'aws.sqs',
      'messaging.operation.name': 'process',
      'messaging.operation.type': 'process',
      'messaging.destination.name': queueName,
      'messaging.message.id': messageId,
      'messaging.trunkline.message.attempt': 1,
    });
  },
);

it('A batch is handled in one span, which links to all senders', async () => {
  const queueName = 'batched';
  await trunkline.createQueue({ queueName });
  await trunkline.sendMessageBatch({
    queueName,
    entries: [{ messageBody: 'x' }, { messageBody: 'y' }],
  });
  startConsumer({
    source: new DatabaseSource(trunkline, queueName),
    tracing,
    batchHandler: async () => {},
  });
  const handled = await ended('process batched');
  const { spanId } = (await ended('send batched')).spanContext();
  expect(linkedIds(handled)).toEqual([spanId, spanId]);
  expect(handled.attributes['messaging.batch.message_count']).toBe(2);
});

it('A send over HTTP is in the trace of its client, and so is the handling', async () => {
  const client = openClient();
  const { QueueUrl } = await client.createQueue({ QueueName: 'from-client' });
  const { MessageId } = await inSpan('client', () =>
    client.sendMessage({ QueueUrl, MessageBody: 'x' }),
  );
  const request = await ended('SendMessage from-client');
  expect(ancestry(request)).toEqual(['SendMessage from-client', 'client']);
  expect(request.kind).toBe(SpanKind.SERVER);
  expect(request.attributes).toMatchObject({
    'messaging.system.name': 'aws.sqs',
    'messaging.operation.type': 'send',
    'messaging.destination.name': 'from-client',
    'messaging.message.id': MessageId,
    'aws.request_id': expect.any(String),
  });

  await client.receiveMessage({
    QueueUrl,
    VisibilityTimeout: 0,
    MessageSystemAttributeNames: ['AWSTraceHeader'],
  });
  const received = await ended('ReceiveMessage from-client');
  expect(linkedIds(received)).toEqual([(await ended('client')).spanContext().spanId]);
  expect(received.links[0]?.attributes).toEqual({ 'messaging.message.id': MessageId });

  handle('from-client', new DatabaseSource(trunkline, 'from-client'));
  expect(ancestry(await ended('process from-client'))).toEqual(['process from-client', 'client']);
});

it('Spans of batches have links to the contexts of their messages', async () => {
  const queueName = 'batches';
  await trunkline.createQueue({ queueName });
  const traceHeader = 'Root=1-5759e988-bd862e3fe1be46a994272793;Parent=53995c3f42cd8ad8;Sampled=1';
  const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
  const messageAttributes = { traceparent: { dataType: 'String', stringValue: traceparent } };
  const sentMessages = await trunkline.sendMessageBatch({
    queueName,
    entries: [
      { messageBody: 'without a context' },
      { messageBody: 'with a header', traceHeader },
      { messageBody: 'with an attribute', messageAttributes },
    ],
  });
  const received = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 });
  const [send, receive] = [await ended('send batches'), await ended('receive batches')];
  const given = ['53995c3f42cd8ad8', 'b7ad6b7169203331'];
  expect(linkedIds(send)).toEqual(given);
  expect(linkedIds(receive)).toEqual([send.spanContext().spanId, ...given]);
  expect(receive.links.map(({ attributes }) => attributes?.['messaging.message.id'])).toEqual(
    sentMessages.map(({ messageId }) => messageId),
  );
  expect([send, receive].map((span) => span.attributes['messaging.batch.message_count'])).toEqual([
    3, 3,
  ]);
  expect(received[1]?.traceHeader).toBe(traceHeader);
});

it('Errors are in the spans', async () => {
  const queueName = 'failing';
  await trunkline.createQueue({ queueName });
  await trunkline.sendMessage({ queueName, messageBody: 'x' });
  startConsumer({
    source: new DatabaseSource(trunkline, queueName),
    tracing,
    backoff: () => 600,
    handler: () => Promise.reject(new RangeError('too far')),
  });
  const handled = await ended('process failing');
  expect(handled.status).toEqual({ code: SpanStatusCode.ERROR, message: 'too far' });
  expect(handled.attributes['error.type']).toBe('RangeError');
  expect(handled.events.map(({ name }) => name)).toEqual(['exception']);

  const missing = { queueName: 'missing', messageBody: 'x' };
  await expect(trunkline.sendMessage(missing)).rejects.toThrow();
  await expect(trunkline.receiveMessages({ queueName: 'missing' })).rejects.toThrow();
  for (const operation of ['send', 'receive']) {
    const { attributes } = await ended(`${operation} missing`);
    expect(attributes['error.type']).toBe('QueueDoesNotExist');
  }
  await expect(openClient().getQueueUrl({ QueueName: 'missing' })).rejects.toThrow();
  const refused = await ended('GetQueueUrl');
  expect(refused.attributes['error.type']).toBe('QueueDoesNotExist');
  // It is the client's error, so the server has done its work.
  expect(refused.status.code).toBe(SpanStatusCode.UNSET);
});

it('Spans have the group and the attempt, and those of a mixed batch have them in their links', async () => {
  const queueName = 'tenants';
  const [group, attempt] = ['group_id', 'attempt'].map(
    (name) => `messaging.trunkline.message.${name}`,
  ) as [string, string];
  await trunkline.createQueue({ queueName });
  await trunkline.sendMessage({ queueName, messageBody: 'x', messageGroupId: 'acme' });
  expect((await ended('send tenants')).attributes[group]).toBe('acme');
  await trunkline.receiveMessages({ queueName, visibilityTimeout: 0 });
  expect((await ended('receive tenants')).attributes).toMatchObject({
    [group]: 'acme',
    [attempt]: 1,
  });

  await trunkline.sendMessage({ queueName, messageBody: 'x', messageGroupId: 'globex' });
  exporter.reset();
  const messages = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 2 });
  const { attributes, links } = await ended('receive tenants');
  expect([attributes[group], attributes[attempt]]).toEqual([undefined, undefined]);
  expect(
    links.map((link) => `${link.attributes?.[group]} ${link.attributes?.[attempt]}`).sort(),
  ).toEqual(['acme 2', 'globex 1']);

  const retried = requireDefined(messages.find(({ receiveCount }) => receiveCount === 2));
  await tracing.handle(queueName, retried, async () => {});
  expect((await ended('process tenants')).attributes).toMatchObject({
    [group]: 'acme',
    [attempt]: 2,
  });
});

/** Registers an SDK, after earlier tests have run without one. Returns a function that reads the counts of a queue. */
function measure(queueName: string): () => Promise<Record<string, number>> {
  const collect = startMeasuring();
  onTestFinished(() => metrics.disable());
  return async () => {
    const counts: Record<string, number> = {};
    for (const { descriptor, dataPoints } of await collect()) {
      for (const { attributes, value } of dataPoints) {
        expect(Object.keys(attributes).join()).not.toMatch(/\.message\./);
        if (attributes['messaging.destination.name'] === queueName) {
          const { name, unit } = descriptor;
          const words = [
            name,
            unit,
            attributes['messaging.operation.name'],
            attributes['error.type'],
          ];
          counts[words.join(' ').trim()] = typeof value === 'number' ? value : value.count;
        }
      }
    }
    return counts;
  };
}

it.each([
  { name: 'traced', client: trunkline, countedAt: 'receive' },
  { name: 'plain', client: new Trunkline(database.pool), countedAt: 'process' },
])(
  'The metrics count each delivery to a worker once, with a $name client',
  async ({ name, client, countedAt }) => {
    const read = measure(name);
    const job = client.defineJob<boolean>(name, {
      attempts: 1,
      handler: ({ value }) => (value ? undefined : Promise.reject(new RangeError('too far'))),
    });
    await applyQueues(database.url, { jobs: [job] });
    await trunkline.sendMessageBatch({
      queueName: name,
      entries: ['true', 'true', 'false'].map((messageBody) => ({
        messageBody,
        messageGroupId: 'acme',
      })),
    });
    const worker = new Worker([job], { tracing });
    onTestFinished(() => worker.stop());
    worker.start();
    await expect.poll(read, { timeout: 30_000 }).toEqual({
      'messaging.client.sent.messages {message} send': 3,
      'messaging.client.operation.duration s send': 1,
      ...(client === trunkline && {
        'messaging.client.operation.duration s receive': expect.any(Number),
      }),
      [`messaging.client.consumed.messages {message} ${countedAt}`]: 3,
      'messaging.process.duration s process': 2,
      'messaging.process.duration s process RangeError': 1,
    });
  },
);

it('The metrics count failed sends and plain receives, but no empty receive', async () => {
  const queueName = 'measured';
  const read = measure(queueName);
  await expect(trunkline.sendMessage({ queueName, messageBody: 'x' })).rejects.toThrow();
  await trunkline.createQueue({ queueName });
  await trunkline.receiveMessages({ queueName });
  await trunkline.sendMessage({ queueName, messageBody: 'x' });
  await trunkline.receiveMessages({ queueName });
  expect(await read()).toEqual({
    'messaging.client.sent.messages {message} send': 1,
    'messaging.client.sent.messages {message} send QueueDoesNotExist': 1,
    'messaging.client.operation.duration s send': 1,
    'messaging.client.operation.duration s send QueueDoesNotExist': 1,
    'messaging.client.operation.duration s receive': 1,
    'messaging.client.consumed.messages {message} receive': 1,
  });
});

it('An application with the Fastify plugin has the spans of both', async () => {
  const app = fastify();
  onTestFinished(() => app.close());
  await app.register(plugin, { accessKeys: false, pool: database.pool });
  const url = await app.listen({ port: 0 });
  await app.trunkline.createQueue({ queueName: 'plugin' });
  await app.trunkline.sendMessage({ queueName: 'plugin', messageBody: 'x' });
  await fetch(`${url}/sqs/000000000000/plugin?Action=SendMessage&MessageBody=x`);
  await ended('send plugin');
  await ended('SendMessage plugin');
});

it('Without an OpenTelemetry SDK there are no spans, and messages carry no context', async () => {
  stopTracing();
  expect(RequestTraces.open()).toBeUndefined();
  const queueName = 'untraced';
  await trunkline.createQueue({ queueName });
  await trunkline.sendMessage({ queueName, messageBody: 'x' });
  const [message] = await trunkline.receiveMessages({ queueName });
  expect(message).toMatchObject({ body: 'x', traceHeader: undefined });
  const names = exporter.getFinishedSpans().map(({ name }) => name);
  expect(names.filter((name) => name.endsWith(queueName))).toEqual([]);
});
