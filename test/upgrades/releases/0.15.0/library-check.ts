// Compiles only while a program that uses what 0.15.0 added to the library does.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { sql } from 'drizzle-orm';
import type { NodePgDatabase } from 'drizzle-orm/node-postgres';
import type { Knex } from 'knex';
import type { Pool, PoolClient } from 'pg';
import { z } from 'zod';
import {
  type FailedJob,
  fromDrizzle,
  fromKnex,
  type GroupRequest,
  type Job,
  type JobFilter,
  type JobKeyOptions,
  type JobOptions,
  type JobSchedule,
  type ListedJob,
  type MessageSource,
  type PauseGroupRequest,
  RetryLaterError,
  Trunkline,
} from '../../../../src/client/index.ts';
import {
  type ConsoleHandler,
  type ConsoleOptions,
  type ConsoleUser,
  createConsole,
} from '../../../../src/mount/console.ts';

declare const pool: Pool;
declare const client: PoolClient;
declare const drizzle: NodePgDatabase;
declare const source: MessageSource;
declare const request: IncomingMessage;
declare const response: ServerResponse;
declare const knex: Knex;
// biome-ignore lint/suspicious/noExplicitAny: A handler may come from a module without types.
declare const untypedHandler: any;

const trunkline = new Trunkline(pool);
const email = trunkline.defineJob('email', {
  schema: z.string().transform(Number),
  handler() {},
  onFailed(job, transaction, { signal }) {
    job satisfies FailedJob<number | undefined>;
    job satisfies { messageId: string; body: string };
    [job.error, job.messageGroupId] satisfies (string | undefined)[];
    signal satisfies AbortSignal;
    return transaction.query('');
  },
});
const untyped = trunkline.defineJob<string>('untyped', {
  handler() {},
  onFailed: ({ value }) => value satisfies string,
});
await trunkline.defineJob<void>('empty', { handler() {} }).send();

const keyed: JobKeyOptions = { key: '', maxDelaySeconds: 1 };
const messageId: string = await email.send('', { ...keyed, delaySeconds: 1 }, client);
(await email.cancel({ key: '' }, client)) satisfies boolean;
(await email.retry(messageId, client)) satisfies boolean;
(await email.discard(messageId, client)) satisfies boolean;
(await email.status(messageId)).stackTrace satisfies string | undefined;
(await trunkline.messageStatus({ queueName: '', messageId })).stackTrace satisfies
  | string
  | undefined;

const filter: JobFilter = { phase: 'dead_lettered', group: '' };
for await (const listed of email.list(filter, client)) {
  listed satisfies ListedJob<number | undefined>;
  listed satisfies { messageId: string; phase: string };
}
for await (const { value } of untyped.list()) {
  value satisfies string;
}

const daily: JobSchedule<string> = { cron: '@daily', timeZone: 'UTC', value: '' };
(await email.schedule('', daily, client)) satisfies Date;
(await email.unschedule('', client)) satisfies boolean;

const group: GroupRequest = { queueName: '', messageGroupId: '' };
const pause: PauseGroupRequest = { ...group, seconds: 1 };
await trunkline.pauseGroup(pause, client);
(await trunkline.resumeGroup({ ...group, queueName: email }, client)) satisfies boolean;
await email.pauseGroup('');
await email.pauseGroup('', { seconds: 1 }, client);
(await email.resumeGroup('', client)) satisfies boolean;
await source.pauseGroup?.('', 1);
new RetryLaterError(1, { wholeGroup: true }).wholeGroup satisfies boolean | undefined;
new RetryLaterError({ delaySeconds: 1, wholeGroup: true });

const onDrizzle = new Trunkline(fromDrizzle(drizzle, sql));
await drizzle.transaction((tx) => onDrizzle.sendMessage({ queueName: '', messageBody: '' }, tx));

const user: ConsoleUser = { name: '', mayChange: true };
const options: ConsoleOptions<IncomingMessage> = {
  databaseUrl: '',
  path: '',
  authorize: async ({ headers }) => headers.cookie !== undefined && user,
};
const handler: ConsoleHandler<IncomingMessage> = createConsole(options);
await handler(request, response);
await handler.close();

// Only a schema can leave a value undefined, however the job is defined or annotated.
const trusting: JobOptions<string, string, PoolClient, never> = {
  handler: untypedHandler,
  onFailed: ({ value }) => value.length,
};
const withDefaults: typeof trunkline.defineJob = (name, given) =>
  trunkline.defineJob(name, { onFailed() {}, ...given });
const trusted = withDefaults<string>('', trusting);
trusted satisfies Job<string, string, PoolClient, never>;
for await (const { value } of trusted.list()) {
  value satisfies string;
}
const checked = withDefaults('', {
  schema: z.string(),
  handler: untypedHandler,
  // @ts-expect-error: the schema may reject the body
  onFailed: ({ value }) => value.length,
});
checked satisfies Job<string, string, PoolClient, undefined>;
for await (const { value } of checked.list()) {
  // @ts-expect-error: the schema may reject the body
  value satisfies string;
  value?.length satisfies number | undefined;
}
trunkline.defineJob('', {
  handler: ({ value }) => value.length,
  onFailed(_job: FailedJob<string>) {},
});

({
  ...checked,
  cancel: async (job) => typeof job === 'string' || job.key === '',
  list: (given, transaction) => checked.list(given, transaction),
}) satisfies typeof checked;
const onOrms = [
  onDrizzle.defineJob('', { handler() {} }),
  new Trunkline(fromKnex(knex)).defineJob('', { handler() {} }),
];
onOrms.map((job) => job.list());

// The packages must export each type that the declarations of the following need.
export function listedWith<Schema extends z.ZodType>(schema: Schema) {
  return trunkline.defineJob('', { schema, handler() {}, onFailed() {} }).list();
}
export function valuesOf<Input, Output, Transaction, Invalid>(
  job: Job<Input, Output, Transaction, Invalid>,
): AsyncGenerator<ListedJob<Output | Invalid>> {
  return job.list();
}
export const copy = { ...checked, ...checked['~job'] };
export const ifPlain = (given: JobOptions<string>) => (given.handler ? given : undefined);
export const { sendMessage, publish, createSchedule, getQueueAttributes } = trunkline;
