import { EventEmitter } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import Fastify from 'fastify';
import { Pool } from 'pg';
import { afterAll, describe, expect, inject, it } from 'vitest';
import { z } from 'zod';
import * as library from '../../../src/client/index.ts';
import { type Method, requestOptions } from '../../../src/client/trunkline/request-options.ts';
import type { AnyTable } from '../../../src/core/options/option-types.ts';
import { createConsole } from '../../../src/entries/console/index.ts';
import plugin from '../../../src/entries/fastify/index.ts';
import { createMetrics } from '../../../src/entries/metrics/index.ts';
import * as setup from '../../../src/entries/migrate/index.ts';
import { startTestDatabase } from '../../../src/testing/index.ts';

const postgresUrl = inject('administrationUrl');
const database = await startTestDatabase({ postgresUrl });
afterAll(() => database.stop());

const { url: databaseUrl } = database;
/** A call that passes the check fails on this pool, and changes nothing. */
const pool = new Pool();
await pool.end();

const handler = async (): Promise<void> => {};
const schema = z.string();
const trunkline = new library.Trunkline(pool);
const job = trunkline.declareJob('job');
const bound = job.withHandler({ handler });
const definition = library.defineQueue('a', { schema });
const source = new library.DatabaseSource(trunkline, 'queue');
const consumer = new library.Consumer({ source, handler });
const worker = new library.Worker([bound]);
const consoleOptions = { databaseUrl, path: '/jobs', authorize: () => undefined };
const messageId = crypto.randomUUID();

// biome-ignore lint/suspicious/noExplicitAny: These calls break the types on purpose.
type Unchecked = any;
type Call = (options: Unchecked) => unknown;

/** Passes the options after the given arguments. */
function after(target: object, name: string, ...values: unknown[]): Call {
  return (options) => Object(target)[name](...values, options);
}

function constructing(type: new (...values: never) => unknown, ...values: unknown[]): Call {
  return (options) => Reflect.construct(type, [...values, options]);
}

function requiredOf(table: AnyTable): object {
  const values = [[], 'a', 1, {}];
  return Object.fromEntries(
    Object.entries(table)
      .filter(([, { isRequired }]) => isRequired)
      .map(([name, { accepts }]) => [name, values.find(accepts)]),
  );
}

const requests = Object.entries(requestOptions).map(([method, table]): [string, Call] => [
  `Trunkline.${method}`,
  (options) => after(trunkline, method)({ ...requiredOf(table), ...options }),
]);

function entriesOf(method: Method): Call {
  const { entries, ...others }: AnyTable = requestOptions[method];
  const entry = requiredOf(entries?.elements?.members ?? {});
  return (options) =>
    after(trunkline, method)({ ...requiredOf(others), entries: [{ ...entry, ...options }] });
}

async function register(options: object): Promise<void> {
  await using app = Fastify();
  await app.register(plugin, { pool, isApiOff: true, ...options });
}

/** The calls that check options. A word after the name tells nested options, or another signature. */
const calls: Record<string, Call> = {
  ...Object.fromEntries(requests),
  'Trunkline.sendMessageBatch entries': entriesOf('sendMessageBatch'),
  'Trunkline.publishBatch entries': entriesOf('publishBatch'),
  'Trunkline.changeMessageVisibilityBatch entries': entriesOf('changeMessageVisibilityBatch'),
  'Trunkline.searchMessages filter': (filter) =>
    trunkline.searchMessages({ queueName: 'a', filter }),
  'Trunkline.sendMessage attribute': (a) =>
    trunkline.sendMessage({ queueName: 'a', messageBody: 'a', messageAttributes: { a } }),
  Trunkline: constructing(library.Trunkline, pool),
  'Trunkline.transaction': after(trunkline, 'transaction', handler),
  'Trunkline.defineJob': (options) => trunkline.defineJob('a', { handler, ...options }),
  'Trunkline.defineJob limits': (limits) => trunkline.defineJob('a', { handler, limits }),
  'Trunkline.declareJob': after(trunkline, 'declareJob', 'a'),

  'job.withHandler': (options) => job.withHandler({ handler, ...options }),
  'job.handler': after(job, 'handler', handler),
  'job.batchHandler': after(job, 'batchHandler', handler),
  'job.send': after(job, 'send', 1),
  'job.sendBatch': after(job, 'sendBatch', [1]),
  'job.sendEach': (entry) => job.sendEach([entry]),
  'job.wait': after(job, 'wait', messageId),
  'job.clear': (options) => job.clear({ phase: 'queued', ...options }),
  'job.cancel': (options) => job.cancel({ key: 'a', ...options }),
  'job.erase': after(job, 'erase'),
  'job.list': after(job, 'list'),
  'job.pauseGroup': after(job, 'pauseGroup', 'a'),
  'job.schedule': (options) => job.schedule('a', { cron: '@daily', ...options }),

  Consumer: (options) => new library.Consumer({ source, handler, ...options }),
  'Consumer.start': after(consumer, 'start'),
  'Consumer.run': after(consumer, 'run'),
  Worker: constructing(library.Worker, [bound]),
  'Worker.start': after(worker, 'start'),
  'Worker.run': after(worker, 'run'),
  DatabaseSource: constructing(library.DatabaseSource, trunkline, 'a'),
  SqsSource: constructing(library.SqsSource, {}, 'http://127.0.0.1/0/a'),
  defineQueue: (options) => library.defineQueue('a', { schema, ...options }),
  defineTopic: (options) => library.defineTopic('a', { schema, ...options }),
  'definition.handler': after(definition, 'handler', handler),
  'definition.batchHandler': after(definition, 'batchHandler', handler),
  exponentialBackoff: library.exponentialBackoff,
  fromLambda: after(library, 'fromLambda', handler),
  fromDrizzle: after(library, 'fromDrizzle', {}, handler),
  fromKnex: after(library, 'fromKnex', {}),
  fromMikroOrm: after(library, 'fromMikroOrm', {}),
  fromPostgresJs: after(library, 'fromPostgresJs', {}),
  fromPrisma: after(library, 'fromPrisma', {}),
  fromSequelize: after(library, 'fromSequelize', {}, undefined),
  fromTypeOrm: after(library, 'fromTypeOrm', {}),

  migrate: after(setup, 'migrate', databaseUrl),
  'migrate limits': (limits) => setup.migrate(databaseUrl, { limits }),
  'migrate inFlightLimits': (inFlightLimits) => setup.migrate(databaseUrl, { inFlightLimits }),
  applyQueues: after(setup, 'applyQueues', databaseUrl, { queues: {} }),
  reasonAgainstUse: after(setup, 'reasonAgainstUse', pool),
  createConsole: (options) => createConsole({ ...consoleOptions, ...options }),
  createMetrics: (options) => createMetrics({ databaseUrl, ...options }),
  default: register,
  'default accessKeys': (accessKeys) => register({ accessKeys }),
  'default rootKey': (rootKey) => register({ accessKeys: { rootKey } }),
  startTestDatabase: (options) => startTestDatabase({ postgresUrl, ...options }),
  'database.drain jobs': after(database, 'drain', [bound]),
  'database.drain queue': (options) => database.drain('a', { handler, ...options }),
  'database.drain source': (options) => database.drain({ source, handler, ...options }),
};

const withoutOptions = [
  // Their last argument is a transaction, which they check.
  /^job\.(status|statusOfKey|counts|pause|resume|retry|discard|resumeGroup|unschedule)$/,
  /^(job|definition)\.(serialize|parse)$/,
  /^(Consumer|Worker)\.(isHealthy|on|off)$/,
  /^database\.(reset|sent|advanceTime|stop)$/,
  /^(console|metrics)\.(close|text|addTo)$/,
  // These run on a path of failure, and ignore what they do not know.
  /^\w+Error$|^(Consumer|Worker)\.stop$/,
  // These are protected, or only the library calls them.
  /^Trunkline\.(executor|call|callForValue)$/,
  /^(DatabaseSource|SqsSource|openTelemetry)\./,
];

/** These take a value of any type, or their readers explain a wrong one in their own words. */
const untyped = /^(messageBody|message|value|error|cause|jobs|declarations|source)$/;

function methodsOf(name: string, value: object | null): string[] {
  const builtIn: unknown[] = [Object, Function, Error, EventEmitter].map(
    ({ prototype }) => prototype,
  );
  if (value === null || builtIn.includes(value)) {
    return [];
  }
  return Object.entries(Object.getOwnPropertyDescriptors(value))
    .filter(([key, member]) => key !== 'constructor' && typeof member.value === 'function')
    .map(([key]) => `${name}.${key}`)
    .concat(methodsOf(name, Object.getPrototypeOf(value)));
}

/** Returns the names of all functions that the entry points of both packages export, and of their methods. */
async function findFunctions(): Promise<string[]> {
  const read = (path: string) =>
    JSON.parse(readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8'));
  const sources = read('src/entries/outputs.json');
  const exported = JSON.stringify(
    ['package.json', 'library/package.json'].map((path) => read(path).exports),
  );
  const outputs = [...exported.matchAll(/dist\/([\w/]+)\.js"/g)].map(([, output = '']) => output);
  const names: string[] = [];
  for (const output of new Set(outputs)) {
    const path = `../../../src/${sources[output] ?? output}.ts`;
    for (const [name, value] of Object.entries<Unchecked>(await import(path))) {
      const isFunction = typeof value === 'function';
      names.push(
        ...(isFunction ? [name] : []),
        ...methodsOf(name, isFunction ? (value.prototype ?? null) : value),
      );
    }
  }
  const returned = {
    job,
    definition,
    database,
    console: createConsole(consoleOptions),
    metrics: createMetrics({ databaseUrl }),
  };
  return names.concat(Object.entries(returned).flatMap(([name, value]) => methodsOf(name, value)));
}

async function errorOf(call: Call, options: object): Promise<Error> {
  const failure = await Promise.try(async () => {
    const result = await call(options);
    await Object(result).next?.();
  }).catch((error: Error) => error);
  return failure ?? new Error('The options were accepted.');
}

it('knows of every function whether it takes options', async () => {
  const checked = new Set(Object.keys(calls).map((name) => name.split(' ')[0]));
  const found = await findFunctions();
  const expected = found.filter((name) => !withoutOptions.some((names) => names.test(name)));
  expect(new Set(expected)).toEqual(checked);
});

describe.each(Object.entries(calls))('%s', (_name, call) => {
  it('names an unknown option, and each value of the wrong type', async () => {
    const refusal = await errorOf(call, { surprise: 1 });
    expect(refusal.message).toMatch(/has no option \S*surprise\. It takes /);
    expect(refusal).toBeInstanceOf(TypeError);

    const known = refusal.message.replace(/.* It takes (none)?|\.$/g, '').split(', ');
    for (const name of known.filter((each) => each !== '' && !untyped.test(each))) {
      const error = await errorOf(call, {
        [name]: Object(globalThis).Temporal.Duration.from('PT1M'),
      });
      expect(error.message).toContain(name);
      expect(error).toBeInstanceOf(TypeError);
      if (/(Ms|Timeout|[sS]econds)$/.test(name)) {
        const unit = name.endsWith('Ms') ? 'milliseconds' : 'seconds';
        const expected = `${name} must be a number of ${unit}, but is a Temporal.Duration.`;
        expect(error.message).toContain(expected);
      }
    }
  });
});

it.each<[string, Call, object]>([
  ['visibilityTimeout', after(trunkline, 'declareJob', 'a'), { visibilityTimeout: '300' }],
  ['recordErrors', constructing(library.Worker, [bound]), { recordErrors: 'false' }],
  ['dryRun', after(setup, 'applyQueues', databaseUrl, {}), { dryRun: null }],
  ['stopOnSignals[0]', constructing(library.Worker, [bound]), { stopOnSignals: [15] }],
  ['tags.a', after(trunkline, 'tagQueue'), { queueName: 'a', tags: { a: {} } }],
  ['concurrency', constructing(library.Worker, [bound]), Object.create({ concurrency: '5' })],
])('refuses a wrong %s', async (name, call, options) => {
  expect((await errorOf(call, options)).message).toContain(`${name} must be `);
});

it('lets a bound stop listen for any event, but checks its timeoutMs', async () => {
  const stop = after(worker, 'stop');
  // A WebSocket closes with a code such as 1006, and a server has options such as requestTimeout.
  for (const event of ['SIGTERM', 1006, null, new Error('No.'), createServer(), { messageId }]) {
    await expect(stop(event)).resolves.toBeUndefined();
  }
  await expect(stop({ timeoutMs: '5000' })).rejects.toThrow('timeoutMs must be');
});

it.each<[string, Call]>([
  ['DeadLetterError', constructing(library.DeadLetterError, 'No.')],
  ['HandlerAbortedError', constructing(library.HandlerAbortedError, 'message lost')],
  ['JobWaitError', constructing(library.JobWaitError, 'failed', messageId)],
  ['MigrationError', constructing(setup.MigrationError, 'No.')],
  ['ReceiptHandleExpiredError', constructing(library.ReceiptHandleExpiredError, 'No.')],
  ['RetryLaterError', constructing(library.RetryLaterError, 1)],
  ['RetryLaterError', (more) => new library.RetryLaterError({ delaySeconds: 1, ...more })],
  ['TrunklineError', constructing(library.TrunklineError, 'NotFound', 'No.')],
])('lets a %s ignore an unknown option', (name, construct) => {
  expect(construct({ cause: new Error('Declined'), code: 402 })).toMatchObject({ name });
});

it('lets a RetryLaterError take the string of a Retry-After header, but not a missing one', () => {
  const construct = constructing(library.RetryLaterError);
  expect(construct('30')).toMatchObject({ delaySeconds: 30 });
  expect(() => construct(null)).toThrow(RangeError);
  expect(() => construct({ delaySeconds: null })).toThrow(RangeError);
});

it('refuses an isolation level, which a transaction would ignore', async () => {
  const ended = after(trunkline, 'transaction', handler)('serializable');
  await expect(ended).rejects.toThrow("but are the string 'serializable'. It takes none.");
});

it('does not repeat a string that could be a secret', async () => {
  const key = 'c2VjcmV0c2VjcmV0c2VjcmV0';
  const { message } = await errorOf(register, { accessKeys: key });
  expect(message).toContain('accessKeys must be an object or false, but is a string.');
});

it("lets the plugin take the options of Fastify's register", async () => {
  const options = { prefix: '/queues', logLevel: 'warn', logSerializers: { user: String } };
  await expect(register(options)).resolves.toBeUndefined();
});

it('takes null for the optional fields of a message', async () => {
  await database.trunkline.createQueue({ queueName: 'nulls' });
  const fields: object = { sendAt: null, messageGroupId: null, messageAttributes: null };
  await database.trunkline.sendMessage({ queueName: 'nulls', messageBody: 'a', ...fields });
  expect(await database.sent('nulls')).toMatchObject([{ body: 'a', messageGroupId: undefined }]);
});
