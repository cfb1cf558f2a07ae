import type { FastifyRequest } from 'fastify';
import Type from 'typebox';
import { loggedOrigin } from '../../../api/http/request-parts.ts';
import { maxMessageSizeBytes } from '../../../config/setting-values.ts';
import type { QueueDatabase } from '../../../engine/queue-database.ts';
import type { Databases } from '../../../engine/routing/databases.ts';
import { SqsError } from '../../../sqs/errors.ts';
import { homeForSchedule, otherDatabaseProblem } from '../../schedules/schedule-homes.ts';
import { type ConsoleApp, type ConsoleRouteOptions, consoleActor } from '../console-app.ts';
import { requireJsonForJob } from './job-bodies.ts';
import { createSchedule, nameIsTaken, readFields, updateSchedule } from './schedule-edits.ts';
import { authorizeTask } from './schedule-permissions.ts';
import {
  type CronTimes,
  cronQuery,
  cronTimes,
  editedSchedule,
  type ScheduleAction,
  type ScheduleFields,
  type ScheduleList,
  type ScheduleTarget,
  type ScheduleTask,
  scheduleAddress,
  scheduleList,
  scheduleQuery,
  scheduleRequest,
  storedSchedule,
} from './schedule-shapes.ts';
import { changeSchedule, findTarget, listSchedules } from './schedules.ts';

const actions: { action: ScheduleAction; summary: string }[] = [
  { action: 'pause', summary: 'Pause a schedule' },
  { action: 'resume', summary: 'Resume a schedule, or retry a failing one' },
  { action: 'send', summary: "Send a schedule's message now" },
  { action: 'delete', summary: 'Delete a schedule' },
];

export function addScheduleRoutes(app: ConsoleApp, calls: ConsoleRouteOptions): void {
  const { config, database, accessOf } = calls;

  async function findAuthorized(
    request: FastifyRequest,
    address: { name: string; database?: string },
    task: ScheduleTask,
  ) {
    const access = accessOf(request);
    const { databases } = (await database()).engine;
    const home = databases.all.find(
      ({ name }) => name === (address.database ?? databases.main.name),
    );
    if (home === undefined) {
      throw new SqsError('InvalidParameterValue', 'The server has no database of that name.');
    }
    const key = { accountId: access.accountId, name: address.name };
    const target = await findTarget(home, key);
    await authorizeTask(databases, access, task, target);
    return { databases, home, schedule: { ...key, ...target } };
  }

  function log(request: FastifyRequest, action: string, schedule: string): void {
    const { accountId, accessKeyId } = accessOf(request);
    request.log.info(
      { ...loggedOrigin(request), accountId, accessKeyId, action, schedule },
      'A schedule was changed.',
    );
  }

  app.get(
    '/schedules',
    {
      config: { readsAllDatabases: true },
      schema: {
        summary: 'Schedules with their last and next runs: failing ones first, then recurring ones',
        querystring: scheduleQuery,
        response: { 200: scheduleList },
      },
    },
    async (request): Promise<ScheduleList> => {
      const { engine } = await database();
      return await listSchedules(engine.databases, accessOf(request), request.query);
    },
  );

  app.get(
    '/schedules/fields',
    {
      schema: {
        summary: 'The fields of a schedule, for those who may update it',
        querystring: scheduleAddress,
        response: { 200: editedSchedule },
      },
    },
    async (request) => {
      const { home, schedule } = await findAuthorized(request, request.query, 'edit');
      return await readFields(home, schedule);
    },
  );

  app.get(
    '/schedules/cron-times',
    {
      schema: {
        summary: 'The next three times of a cron expression',
        querystring: cronQuery,
        response: { 200: cronTimes },
      },
    },
    async (request) => {
      accessOf(request);
      const { engine } = await database();
      const [row] = await engine.databases.main.statements.run<CronTimes>(
        `select
          to_json(array(select trunkline.cron_times($1, $2, count => 3))) as times,
          trunkline._cron_warning($1) as warning`,
        [request.query.cron, request.query.timeZone],
      );
      return row;
    },
  );

  const storing = (summary: string) => ({
    schema: { summary, body: scheduleRequest, response: { 200: storedSchedule } },
    // JSON may escape each character of a message with six bytes.
    bodyLimit: 6 * (config.limits?.messageSizeBytes ?? maxMessageSizeBytes) + 1024 * 1024,
  });

  app.post(
    '/schedules/create',
    storing('Create a schedule with an unused name'),
    async (request) => {
      const access = accessOf(request);
      const { databases } = (await database()).engine;
      const key = { accountId: access.accountId, name: request.body.name };
      const target = targetOf(request.body);
      if (target === undefined) {
        throw needsOneTarget();
      }
      await authorizeTask(databases, access, 'create', target);
      await requireJsonForJob(databases, key.accountId, request.body);
      const home = await homeForSchedule(
        databases,
        key.accountId,
        request.body.topicName,
        undefined,
      );
      for (const { statements } of databases.all.filter((other) => other !== home)) {
        const taken = await statements.run(
          'select from trunkline.schedules where account_id = $1 and name = $2',
          [key.accountId, key.name],
        );
        if (taken.length > 0) {
          throw nameIsTaken(key.name);
        }
      }
      await makeReachable(databases, home, key.accountId, target);
      const stored = await createSchedule(home, key, request.body, consoleActor(request, calls));
      log(request, 'create', key.name);
      return stored;
    },
  );

  app.post(
    '/schedules/update',
    storing('Change the given fields of a schedule'),
    async (request) => {
      const { databases, home, schedule } = await findAuthorized(request, request.body, 'edit');
      const target = targetOf(request.body);
      if (target !== undefined) {
        await authorizeTask(databases, accessOf(request), 'create', target);
        const { accountId } = schedule;
        if (
          home !== (await homeForSchedule(databases, accountId, request.body.topicName, { home }))
        ) {
          throw new SqsError('InvalidParameterValue', otherDatabaseProblem);
        }
        await makeReachable(databases, home, accountId, target);
      }
      const { queueName, topicName, messageBody } = request.body;
      // A change of only the timing stays possible, whatever the stored body is.
      if (topicName === undefined && (queueName ?? messageBody) !== undefined) {
        const fields = { ...(await readFields(home, schedule)), ...request.body };
        await requireJsonForJob(databases, schedule.accountId, fields);
      }
      const stored = await updateSchedule(
        home,
        schedule,
        request.body,
        consoleActor(request, calls),
      );
      log(request, 'update', schedule.name);
      return stored;
    },
  );

  for (const { action, summary } of actions) {
    app.post(
      `/schedules/${action}`,
      { schema: { summary, body: scheduleAddress, response: { 200: Type.Object({}) } } },
      async (request) => {
        const { home, schedule } = await findAuthorized(request, request.body, action);
        await changeSchedule(home, schedule, action, consoleActor(request, calls));
        log(request, action, schedule.name);
        return {};
      },
    );
  }
}

/** Returns undefined if the fields name no target. */
function targetOf({ queueName, topicName }: ScheduleFields): ScheduleTarget | undefined {
  if (queueName !== undefined && topicName !== undefined) {
    throw needsOneTarget();
  }
  return (queueName ?? topicName) === undefined
    ? undefined
    : { queueName: queueName ?? null, topicName: topicName ?? null };
}

function needsOneTarget(): SqsError {
  return new SqsError(
    'InvalidParameterValue',
    'A schedule needs either a queue name or a topic name.',
  );
}

/** A schedule reaches a queue in another database through a forwarding queue. */
async function makeReachable(
  databases: Databases,
  home: QueueDatabase,
  accountId: string,
  { queueName }: ScheduleTarget,
): Promise<void> {
  await databases.reconcile(queueName === null ? [] : [{ accountId, name: queueName }], home);
}
