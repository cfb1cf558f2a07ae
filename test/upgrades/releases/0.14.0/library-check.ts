// Compiles only while a program that uses what 0.14.0 added to the library does.
import type { Knex } from 'knex';
import type { Pool, PoolClient } from 'pg';
import type { Sequelize } from 'sequelize';
import { z } from 'zod';
import {
  type Consumer,
  type DatabaseSource,
  defineQueue,
  defineTopic,
  exponentialBackoff,
  fromKnex,
  fromSequelize,
  type Job,
  type JobOptions,
  type JobSendOptions,
  type JobStatus,
  type Jobs,
  type MessageSource,
  type QueueProblem,
  Trunkline,
  Worker,
  type WorkerOptions,
} from '../../../../src/client/index.ts';
import { applyQueues, migrate } from '../../../../src/setup/migrate.ts';
import type {
  JobOutcome,
  TestDatabase,
  TestDatabaseOptions,
} from '../../../../src/testing/index.ts';

declare const pool: Pool;
declare const client: PoolClient;
declare const database: TestDatabase;
declare const source: MessageSource;
declare const databaseSource: DatabaseSource<Pool>;
declare const knex: Knex;
declare const sequelize: Sequelize;
// biome-ignore lint/suspicious/noExplicitAny: A handler may come from a module without types.
declare const untypedHandler: any;

const trunkline = new Trunkline(pool);
const email = trunkline.defineJob('email', {
  schema: z.string().transform(Number),
  attempts: 3,
  backoff: exponentialBackoff(),
  handlerTimeoutMs: 1,
  visibilityTimeout: 1,
  concurrency: 1,
  limits: { maxInFlight: 1, maxPerSecond: 1, maxInFlightPerGroup: null },
  finishWithin: '15m',
  deadLetterQueueName: '',
  archiveRetentionSeconds: 1,
  handler: ({ value }, { signal }) => [value satisfies number, signal satisfies AbortSignal],
});
email satisfies Job<string, number>;
const nightly: JobOptions = { cron: '@daily', timeZone: 'UTC', handler() {} };
const jobs = {
  email,
  report: trunkline.defineJob('report', nightly),
  importRow: trunkline.defineJob<string>('import-row', {
    transactionalHandler: ({ value }, transaction) => transaction.query('', [value]),
  }),
} satisfies Jobs;

const sendOptions: JobSendOptions = { sendAt: new Date(), priority: 1, messageGroupId: '' };
const messageId: string = await email.send('');
await email.send('', client);
await email.send('', sendOptions, client);
(await email.sendBatch([''], sendOptions, client)) satisfies string[];
(await email.cancel(messageId, client)) satisfies boolean;
const { phase }: JobStatus = await email.status(messageId, client);
phase satisfies
  | 'queued'
  | 'running'
  | 'retrying'
  | 'done'
  | 'dead_lettered'
  | 'canceled'
  | 'unknown';

const workerOptions: WorkerOptions = {
  poolSize: 1,
  stopOnSignals: ['SIGTERM'],
  stopTimeoutMs: 1,
  maintenance: false,
  recordErrors: false,
};
const worker = new Worker(jobs, workerOptions);
worker.start();
worker.isHealthy() satisfies boolean;
worker.consumers satisfies ReadonlyMap<string, Consumer>;
await worker.stop({ timeoutMs: 1 });
await new Worker([email]).run();

await trunkline.sendMessage({ queueName: email, messageBody: '', sendAt: new Date() });
await trunkline.sendMessageBatch({
  queueName: '',
  entries: [{ messageBody: '', sendAt: new Date() }],
});
const canceled = await trunkline.cancelMessages({ queueName: email, messageIds: [''] }, client);
canceled satisfies { messageId: string; outcome: string }[];
await trunkline.listProblems();
const problems: QueueProblem[] = await trunkline.listProblems({ queueNamePrefix: '' }, client);
problems satisfies {
  accountId: string;
  queueName: string;
  problem: string;
  severity: 'notice' | 'problem';
  since: Date | undefined;
  detail: string;
}[];
(await source.isOutage?.(new Error())) satisfies boolean | undefined;

const schema = z.object({ id: z.number() });
const daily = { cron: '@daily', messageBody: { id: 1 } };
const schedules = {
  toQueue: { ...daily, queueName: defineQueue('', { schema }) },
  toTopic: { ...daily, topicName: defineTopic('', { schema }), subject: '' },
};
await migrate('', { jobs });
await applyQueues('', { jobs, schedules });
({ declarations: { jobs, schedules } }) satisfies TestDatabaseOptions;
const outcomes: JobOutcome[] = await database.drain(jobs, { maxDeliveries: 1 });
outcomes satisfies { queueName: string }[];

// A job with a schema and a job without one can take each other's place.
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
[plain].push(email);

const onOrms = [
  new Trunkline(fromKnex(knex)).defineJob('', { handler() {} }),
  new Trunkline(fromSequelize(sequelize)).defineJob('', { handler() {} }),
];
await Promise.all(onOrms.map((job) => job.cancel('')));

// The packages must export each type that the declarations of the following need.
export function jobWith<Schema extends z.ZodType>(name: string, schema: Schema) {
  return trunkline.defineJob(name, { schema, handler() {} });
}
export function jobFrom<Input, Output>(options: JobOptions<Input, Output, PoolClient>) {
  return trunkline.defineJob('', { attempts: 3, ...options });
}
[plain].push(jobWith('', schema), jobFrom({ schema, handler() {} }));
export const defineJob = trunkline.defineJob.bind(trunkline);
export const deadLetter = databaseSource.deadLetter.bind(databaseSource);
export const declarationsOf = ({ declarations }: TestDatabaseOptions) => declarations;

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
