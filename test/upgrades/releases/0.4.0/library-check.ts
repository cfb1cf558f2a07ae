// Compiles only while a program that uses what 0.4.0 added to the library does.
import {
  type ConsumerOptions,
  defineQueue,
  defineTopic,
  type MessageSource,
  RetryLaterError,
  type StandardSchema,
  type Trunkline,
  type TypedMessage,
} from '../../../../src/client/index.ts';
import { applyQueues, migrate } from '../../../../src/setup/migrate.ts';
import { startTestDatabase } from '../../../../src/testing/index.ts';

declare const trunkline: Trunkline;
declare const source: MessageSource;
declare const schema: StandardSchema<{ id: number }>;
const [queueName, receiptHandle, scheduleName, messageKey] = ['a', 'b', 'c', 'd'];

new RetryLaterError(1).delaySeconds satisfies number;
new RetryLaterError({ delaySeconds: 1 }) satisfies Error;
(await trunkline.failMessage({ queueName, receiptHandle, error: 1, retryInSeconds: 1 })) satisfies
  | 'retrying'
  | 'dead_lettered'
  | 'stale';
(await trunkline.releaseMessage({ queueName, receiptHandle, delaySeconds: 1 })) satisfies boolean;
(await trunkline.releaseMessageBatch({ queueName, receiptHandles: [] })) satisfies number;
(await trunkline.expediteMessages({ queueName, messageIds: [] })) satisfies { outcome: string }[];
await trunkline.setQueueLimits({ queueName, maxInFlight: 1, maxPerSecond: null });

(await trunkline.sendKeyedMessage({
  queueName,
  messageKey,
  messageBody: '',
  messageAttributes: { text: '', number: 1 },
  onConflict: 'replace',
  maxDelaySeconds: 1,
})) satisfies { messageId: string; outcome: 'sent' | 'kept' | 'replaced' };
(await trunkline.cancelKeyedMessage({ queueName, messageKey })) satisfies boolean;

const recurrence = { cron: '', timeZone: '', missedRuns: 'skip' } as const;
const scheduled = { scheduleName, messageBody: '' };
(await trunkline.createSchedule({ ...scheduled, queueName, ...recurrence })) satisfies Date;
await trunkline.createSchedule({ ...scheduled, topicName: '', sendAt: new Date() });
await trunkline.pauseSchedule({ scheduleName });
(await trunkline.resumeSchedule({ scheduleName })) satisfies Date;
(await trunkline.sendScheduleNow({ scheduleName })) satisfies string;
(await trunkline.deleteSchedule({ scheduleName })) satisfies boolean;
(await trunkline.listSchedules({ maxResults: 1 })) satisfies { nextRunAt: Date; status: string }[];
(await trunkline.getSchedule({ scheduleName }))?.createdBy satisfies string | undefined;
(await trunkline.cronTimes({ cron: '', after: new Date(), count: 1 })) satisfies Date[];

const queue = defineQueue('', { schema });
await trunkline.sendMessage({ queueName: queue, messageBody: { id: 1 } });
await trunkline.publish({ topicName: defineTopic('', { schema }), message: { id: 1 } });
(await queue.parse(await queue.serialize({ id: 1 }))) satisfies { id: number };
const handler = queue.handler(async (message: TypedMessage<{ id: number }>) => message.value.id);
({ source, handler }) satisfies ConsumerOptions;

await migrate('', { limits: { delaySeconds: 1 }, purgeCooldownSeconds: 0 });
(await applyQueues('', { queues: {} }, { dryRun: true })) satisfies string[];
const db = await startTestDatabase({ declarations: '', http: true, postgresUrl: '' });
(await db.drain(queue, handler)) satisfies { outcome: string }[];
(await db.sent(queue)) satisfies { body: string }[];
await Promise.all([db.advanceTime(1), db.reset(), db.stop()]);
