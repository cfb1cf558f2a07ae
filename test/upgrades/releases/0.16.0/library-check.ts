// Compiles only while a program that uses what 0.16.0 added to the library does.
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Pool, PoolClient } from 'pg';
import { z } from 'zod';
import {
  type AnyJob,
  type BodyOf,
  type BoundJobs,
  type DatabaseLike,
  type DeadLetterOptions,
  type Definition,
  defineTopic,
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
} from '../../../../src/client/index.ts';
import { createConsole } from '../../../../src/mount/console.ts';
import {
  createMetrics,
  type MetricsHandler,
  type MetricsOptions,
  type MetricsRegistry,
} from '../../../../src/mount/metrics.ts';
import { migrate } from '../../../../src/setup/migrate.ts';
import type { TestDatabase, TestDeclarations } from '../../../../src/testing/index.ts';

declare const pool: Pool;
declare const client: PoolClient;
declare const kysely: KyselyDatabase<KyselyExecutor>;
declare const database: TestDatabase;
declare const maintenance: MaintenanceRequest;
declare const signal: AbortSignal;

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

// The packages must export each type that the declarations of the following need.
export function declareWith<Schema extends z.ZodType>(schema: Schema) {
  return trunkline.declareJob('', { schema, result: schema, progress: schema });
}
export function defineWith<Schema extends z.ZodType>(schema: Schema) {
  return trunkline.defineJob('', { schema, handler() {} });
}
export const copy = { ...zip, ...boundZip['~job'] };
