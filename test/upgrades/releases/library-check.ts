// Compiles only while a program that uses the types of the last release's jobs does.
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Knex } from 'knex';
import type { Pool, PoolClient } from 'pg';
import type { Sequelize } from 'sequelize';
import { z } from 'zod';
import {
  type AnyJob,
  type BodyOf,
  type BoundJobs,
  type DatabaseLike,
  type DeadLetterOptions,
  type Definition,
  defineTopic,
  fromKnex,
  fromSequelize,
  HandlerAbortedError,
  type InvalidValue,
  type Issue,
  type Job,
  type JobBinding,
  type JobCounts,
  type JobDefinition,
  type JobDefinitionOptions,
  type JobEntry,
  type JobMessage,
  type JobMiddleware,
  type JobOptions,
  type JobReports,
  type JobRun,
  type JobSchemas,
  type JobSettings,
  type JobStatus,
  JobWaitError,
  type JobWaitOptions,
  type KyselyDatabase,
  type KyselyExecutor,
  type ListedJob,
  type MaintenanceRequest,
  type Named,
  type Outgoing,
  type PgClient,
  type PgPool,
  type ProgressContext,
  type QueueTarget,
  type SendMessageRequest,
  type TopicTarget,
  type ToQueue,
  type ToQueueOrTopic,
  type ToTopic,
  Trunkline,
  type Validation,
  Worker,
  type WorkerEvents,
  type WorkerOptions,
} from '../../../src/client/index.ts';
import { createConsole } from '../../../src/entries/console/index.ts';
import {
  createMetrics,
  type MetricsHandler,
  type MetricsOptions,
  type MetricsRegistry,
} from '../../../src/entries/metrics/index.ts';
import { migrate } from '../../../src/entries/migrate/index.ts';
import type { TestDatabase, TestDeclarations } from '../../../src/testing/index.ts';

declare const pool: Pool;
declare const client: PoolClient;
declare const kysely: KyselyDatabase<KyselyExecutor>;
declare const database: TestDatabase;
declare const maintenance: MaintenanceRequest;
declare const signal: AbortSignal;
declare const knex: Knex;
declare const sequelize: Sequelize;
// biome-ignore lint/suspicious/noExplicitAny: A handler may come from a module without types.
declare const untypedHandler: any;

const trunkline = new Trunkline(pool);
const settings: JobSettings = { attempts: 1 };
const numeric = z.string().transform(Number);
const schemas = { result: numeric, progress: numeric } satisfies JobSchemas;
const zip = trunkline.declareJob('', {
  ...settings,
  ...schemas,
  schema: numeric,
  hasOnFailed: true,
});
const notify = trunkline.declareJob<string>('');
const unknownOptions: JobDefinitionOptions<string> = { hasOnFailed: false };
[zip, notify, trunkline.declareJob('', unknownOptions)] satisfies JobDefinition[];
notify satisfies JobDefinition<string>;
await migrate('', { jobs: { zip, notify } });

const boundZip = zip.withHandler({
  concurrency: 1,
  backoff: () => 1,
  handlerTimeoutMs: 1,
  visibilityTimeout: 1,
  handler(message, context) {
    message satisfies JobMessage<number>;
    message.key satisfies string | undefined;
    context satisfies ProgressContext<string>;
    context.progress('');
    return '';
  },
  onFailed: ({ key = '' }, transaction) => notify.send(key, transaction),
});
boundZip satisfies Job<string, number, PoolClient, InvalidValue<typeof numeric>, number, number>;
boundZip satisfies AnyJob;
const binding: JobBinding<string, PoolClient, never, false> = {
  transactionalHandler: ({ value }, transaction) => transaction.query(value),
};
const jobs: BoundJobs = [boundZip, notify.withHandler(binding)];
// @ts-expect-error: the declaration promises onFailed
zip.withHandler({ handler: () => '' });
// @ts-expect-error: the result's schema takes a string
zip.withHandler({ handler: () => 1, onFailed() {} });
// @ts-expect-error: a declaration has no handler
new Worker([zip]);

const entry: JobEntry<string> = { value: '', key: '', onConflict: 'replace', delaySeconds: 1 };
(await zip.sendEach([entry], client)) satisfies string[];
const id = await zip.send('', { key: '', onConflict: 'keep' });
await zip.schedule('', { cron: '', value: '', messageGroupId: '', priority: 1, owner: '' });
[await zip.pause(client), await zip.resume(client)] satisfies boolean[];
for (const phase of ['queued', 'retrying', 'dead_lettered'] as const) {
  (await zip.clear({ phase }, client)) satisfies number;
}
const counts: JobCounts = await zip.counts(client);
counts satisfies Record<'queued' | 'running' | 'retrying' | 'dead_lettered' | 'archived', number>;
counts.isPaused satisfies boolean;

const status: JobStatus<number, number> = await zip.status(id);
status satisfies JobReports<number, number>;
[status.result, status.progress] satisfies (number | undefined)[];
for (const each of [status, await trunkline.messageStatus({ queueName: zip, messageId: id })]) {
  each.key satisfies string | undefined;
  each.firstSentAt satisfies Date | undefined;
  each.totalAttempts satisfies number | undefined;
}
(await zip.statusOfKey('', client)) satisfies (typeof status & { messageId: string }) | undefined;
for await (const listed of zip.list()) {
  listed satisfies ListedJob<number | undefined, number, number>;
  listed.key satisfies string | undefined;
  [listed.result, listed.progress] satisfies (number | undefined)[];
}

const waiting: JobWaitOptions = { timeoutMs: 1, signal };
(await zip.wait(id, waiting)) satisfies number;
for (const reason of ['failed', 'canceled', 'timeout', 'unknown', 'no_result'] as const) {
  const error = new JobWaitError(reason, id, { lastError: '' });
  error satisfies Error & { reason: string; messageId: string; lastError: string | undefined };
}

const middleware: JobMiddleware[] = [
  (run: JobRun, next) => {
    run satisfies {
      name: string;
      isOnFailed: boolean;
      messageId: string;
      attempt: number;
      value: unknown;
    };
    [run.key, run.messageGroupId] satisfies (string | undefined)[];
    return next() satisfies Promise<unknown>;
  },
];
const options: WorkerOptions = { concurrency: 1, label: '', middleware };
const onHandled = (...details: WorkerEvents['handled']) =>
  details satisfies [JobRun, { durationMs: number }];
new Worker(jobs, options)
  .on('handled', onHandled)
  .off('handled', onHandled)
  .on(
    'failed',
    (...details) => details satisfies [JobRun, unknown, { isFinal: boolean; durationMs: number }],
  )
  .on('error', (_error, { name, during }) => [name, during] satisfies string[]);
await database.drain(jobs, { middleware });
await trunkline.runMaintenance({ onIdle() {} });
maintenance.onIdle?.();

const metricsOptions: MetricsOptions = { databaseUrl: '', queueLimit: 1 };
const metrics: MetricsHandler = createMetrics(metricsOptions);
const registry: MetricsRegistry = {
  registerMetric() {},
  getSingleMetric() {},
  removeSingleMetric() {},
};
createServer(metrics);
metrics satisfies (request: Request) => Promise<Response>;
(await metrics.text()) satisfies string;
await metrics.addTo(registry);
await metrics.close();

createConsole({
  databaseUrl: '',
  path: '',
  origin: '',
  authorize: (_request: IncomingMessage, response: ServerResponse) =>
    !response.headersSent && { name: '', mayChange: true },
});

// These types are older, but were not exported.
const topic = defineTopic('', { schema: numeric });
const send = { queueName: zip, messageBody: '' };
pool satisfies PgPool;
client satisfies PgClient;
kysely satisfies DatabaseLike;
zip satisfies Definition<'queue', string, number>;
[zip, ''] satisfies QueueTarget[];
[topic, ''] satisfies TopicTarget[];
send.messageBody satisfies BodyOf<typeof zip>;
send satisfies Named<SendMessageRequest>;
send satisfies Outgoing<{ messageBody: string }, typeof zip>;
send satisfies ToQueue<SendMessageRequest, typeof zip>;
send satisfies ToQueueOrTopic<SendMessageRequest, typeof zip, typeof topic>;
({ topicName: topic, message: '' }) satisfies ToTopic<{ message: string }, typeof topic>;
({ issues: [{ message: '', path: [''] } satisfies Issue] }) satisfies Validation<number>;
({ signal, error: new Error() }) satisfies DeadLetterOptions;
({ schedules: {} }) satisfies TestDeclarations;

const trusted = trunkline.defineJob<string>('', { handler: ({ key }) => key?.length });
trunkline.defineJob('', { schema: z.string(), handler() {} }) satisfies typeof trusted;

const thumbnail = trunkline.declareJob<{ file: string }>('thumbnail', {
  hasOnFailed: true,
  visibilityTimeout: 600,
  heartbeatIntervalMs: 1_000,
});

const render = trunkline.defineJob<string>('render', {
  heartbeatIntervalMs: 500,
  handler(_job, { signal }) {
    const wasRemoved: boolean | undefined =
      signal.reason instanceof HandlerAbortedError && signal.reason.wasRemoved;
    if (wasRemoved) {
      throw new HandlerAbortedError('message lost', { wasRemoved });
    }
  },
});

export const worker: Worker = new Worker([
  render,
  thumbnail.withHandler({
    onFailedOnly: true,
    heartbeatIntervalMs: 500,
    async onFailed({ value }, tx) {
      await tx.query('update photos set has_failed = true where file = $1', [value?.file]);
    },
  }),
]);

export async function cancelImport(group: string, tx: PoolClient): Promise<boolean> {
  return (await render.cancel({ group })) || (await thumbnail.cancel({ group }, tx));
}

// A job with a schema and a job without one can take each other's place.
const schema = z.object({ id: z.number() });
type Row = { id: number };
const plain = trunkline.defineJob<Row>('plain', { handler() {} });
const checked = trunkline.defineJob('checked', { schema, handler() {} });
const annotated: Job<Row, Row, PoolClient> = checked;
new Map([['plain', plain]]).set('checked', checked);
[checked].push(plain);
[plain].push(annotated, { ...checked, send: async () => '' });
[plain].push(trunkline.defineJob('', { schema, handler: untypedHandler }));
[plain].push(trunkline.defineJob<Row>('', { handler: untypedHandler }));
await trunkline.defineJob('', { transactionalHandler: untypedHandler }).send(1);
// @ts-expect-error: its values have another type
[plain].push(trusted);

const onOrms = [
  new Trunkline(fromKnex(knex)).defineJob('', { handler() {} }),
  new Trunkline(fromSequelize(sequelize)).defineJob('', { handler() {} }),
];
onOrms.map((job) => [job.cancel(''), job.list()]);

// The packages must export each type that the declarations of the following need.
export function declareWith<Schema extends z.ZodType>(schema: Schema) {
  return trunkline.declareJob('', { schema, result: schema, progress: schema });
}
export function defineWith<Schema extends z.ZodType>(schema: Schema) {
  return trunkline.defineJob('', { schema, handler() {} });
}
export const copy = { ...zip, ...boundZip['~job'] };
export function jobWith<Schema extends z.ZodType>(name: string, schema: Schema) {
  return trunkline.defineJob(name, { schema, handler() {} });
}
export function jobFrom<Input, Output>(options: JobOptions<Input, Output, PoolClient>) {
  return trunkline.defineJob('', { attempts: 3, ...options });
}
[plain].push(jobWith('', schema), jobFrom({ schema, handler() {} }));
export const defineJob = trunkline.defineJob.bind(trunkline);

export const withDefaults: typeof defineJob = (name, options) =>
  defineJob(name, { attempts: 3, ...options });
export const annotatedWrapper: typeof defineJob = <Output, Input>(
  name: string,
  options: JobOptions<Input, Output, PoolClient>,
): Job<Input, Output, PoolClient> => defineJob(name, options);
export class Application extends Trunkline<Pool> {
  override defineJob<Output, Input>(name: string, options: JobOptions<Input, Output, PoolClient>) {
    return super.defineJob(name, { attempts: 3, ...options });
  }
}

// Only a schema can leave a value undefined, however the job is defined or annotated.
const trusting: JobOptions<string, string, PoolClient, never> = {
  handler: untypedHandler,
  onFailed: ({ value }) => value.length,
};
const unchecked = withDefaults<string>('', trusting);
unchecked satisfies Job<string, string, PoolClient, never>;
for await (const { value } of unchecked.list()) {
  value satisfies string;
}
const parsed = withDefaults('', {
  schema: z.string(),
  handler: untypedHandler,
  // @ts-expect-error: the schema may reject the body
  onFailed: ({ value }) => value.length,
});
parsed satisfies Job<string, string, PoolClient, undefined>;
for await (const { value } of parsed.list()) {
  // @ts-expect-error: the schema may reject the body
  value satisfies string;
  value?.length satisfies number | undefined;
}
