import Type, { type Static } from 'typebox';
import { storable } from '../../topics/shapes.ts';

const nullableString = Type.Union([Type.String(), Type.Null()]);
const time = Type.String({ format: 'date-time' });
const nullableTime = Type.Union([time, Type.Null()]);

export const scheduleQuery = Type.Object({
  kind: Type.Enum(['all', 'recurring', 'failing'], { default: 'all' }),
  prefix: Type.String({ pattern: storable, maxLength: 256, default: '' }),
  /** A part of the name, in any case. No index serves it, so it may read every schedule with the prefix. */
  search: Type.String({ pattern: storable, maxLength: 256, default: '' }),
  /** A page costs as much as all those before it. */
  offset: Type.Integer({ minimum: 0, maximum: 10_000, default: 0 }),
  limit: Type.Integer({ minimum: 1, maximum: 1_000, default: 200 }),
});

export const scheduleTasks = ['edit', 'pause', 'resume', 'send', 'delete'] as const;

const schedule = Type.Object({
  name: Type.String(),
  /** Null if the server has only one. */
  database: nullableString,
  queueName: nullableString,
  topicName: nullableString,
  /** Null if the schedule sends once. */
  cron: nullableString,
  timeZone: nullableString,
  status: Type.Enum(['active', 'paused', 'failing']),
  nextRunAt: time,
  lastRunAt: nullableTime,
  /** As in `schedule_overview`. Null for a topic, before the first run, and if a database that is down may have it. */
  lastRunPhase: Type.Union([
    Type.Enum(['queued', 'running', 'retrying', 'done', 'dead_lettered', 'canceled', 'unknown']),
    Type.Null(),
  ]),
  /** Also null without permission to receive. */
  lastRunMessageId: nullableString,
  /** Whether a run before the last has failed an attempt, and none has succeeded since. */
  hasEarlierFailure: Type.Boolean(),
  /** The latest run that has failed an attempt, until one succeeds. Also null without permission to receive. */
  failedRunMessageId: nullableString,
  failingSince: nullableTime,
  lastError: nullableString,
  /** Whether maintenance is late in sending it. */
  isOverdue: Type.Boolean(),
  /** Runs that were omitted because `missed_runs` is `skip`. */
  skippedRuns: Type.Integer(),
  lastSkippedAt: nullableTime,
  /** What the caller's policies allow. A read-only console refuses all of it. */
  allowedTasks: Type.Array(Type.Enum([...scheduleTasks])),
});

export const scheduleList = Type.Object({
  schedules: Type.Array(schedule),
  hasMore: Type.Boolean(),
});

/** The name is in the body because it can exceed the router's limit for path parameters. */
export const scheduleAddress = Type.Object({
  name: Type.String({ pattern: storable, minLength: 1, maxLength: 256 }),
  database: Type.Optional(Type.String()),
});

const input = Type.Optional(Type.String({ pattern: storable }));

const messageAttributes = Type.Record(
  Type.String(),
  Type.Object({
    DataType: Type.String({ pattern: storable }),
    StringValue: input,
    BinaryValue: input,
  }),
  { propertyNames: Type.String({ pattern: storable }) },
);

/** What defines a schedule, as `create_schedule` takes it. The database validates the values. */
export const scheduleFields = Type.Object({
  queueName: input,
  topicName: input,
  cron: input,
  timeZone: input,
  missedRuns: input,
  sendAt: Type.Optional(time),
  messageBody: input,
  messageGroupId: input,
  subject: input,
  messageAttributes: Type.Optional(messageAttributes),
});

export const editedSchedule = Type.Object({
  ...scheduleFields.properties,
  /** Present if a job's definition or a queues file declares the schedule, so that a deploy undoes edits. */
  isDeclared: Type.Optional(Type.Boolean()),
});

export const scheduleRequest = Type.Object({
  ...scheduleAddress.properties,
  ...scheduleFields.properties,
});

export const storedSchedule = Type.Object({ nextRunAt: time, warnings: Type.Array(Type.String()) });

export const cronQuery = Type.Object({ cron: Type.String({ pattern: storable }), timeZone: input });

export const cronTimes = Type.Object({ times: Type.Array(time), warning: nullableString });

export type ScheduleFields = Static<typeof scheduleFields>;
export type EditedSchedule = Static<typeof editedSchedule>;
export type StoredSchedule = Static<typeof storedSchedule>;
export type CronTimes = Static<typeof cronTimes>;
export type ScheduleQuery = Static<typeof scheduleQuery>;
export type Schedule = Static<typeof schedule>;
export type ScheduleList = Static<typeof scheduleList>;
export type ScheduleTarget = Pick<Schedule, 'queueName' | 'topicName'>;
export type ScheduleTask = (typeof scheduleTasks)[number];
export type ScheduleAction = Exclude<ScheduleTask, 'edit'>;
