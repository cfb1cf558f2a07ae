// Compiles only while a program that uses what 0.15.0 added to the library does.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { sql } from 'drizzle-orm';
import type { NodePgDatabase } from 'drizzle-orm/node-postgres';
import type { Pool, PoolClient } from 'pg';
import { z } from 'zod';
import {
  type FailedJob,
  fromDrizzle,
  type GroupRequest,
  type JobFilter,
  type JobKeyOptions,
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
