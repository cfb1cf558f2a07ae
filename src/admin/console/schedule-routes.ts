import Type from 'typebox';
import type { Resource } from '../../access/access.ts';
import { loggedOrigin } from '../../api/http/request-parts.ts';
import type { Engine } from '../../engine/engine.ts';
import { Topics } from '../../engine/topics/topics.ts';
import { SqsError } from '../../sqs/errors.ts';
import {
  type ConsoleApp,
  type ConsoleRouteOptions,
  consoleActor,
  requireChanges,
} from './console-app.ts';
import {
  type ScheduleAction,
  type ScheduleList,
  type ScheduleTarget,
  scheduleAddress,
  scheduleList,
  scheduleQuery,
} from './schedule-shapes.ts';
import { changeSchedule, findTarget, listSchedules } from './schedules.ts';

const actions: { action: ScheduleAction; summary: string; sends: boolean }[] = [
  { action: 'pause', summary: 'Pause a schedule', sends: false },
  { action: 'resume', summary: 'Resume a schedule, or retry a failing one', sends: true },
  { action: 'send', summary: "Send a schedule's message now", sends: true },
  { action: 'delete', summary: 'Delete a schedule', sends: false },
];

/** Policies have no actions for schedules, so those of the target apply. */
function permissionsFor({ queueName }: ScheduleTarget): Record<'change' | 'send', string> {
  return queueName === null
    ? { change: 'sns:SetTopicAttributes', send: 'sns:Publish' }
    : { change: 'SetQueueAttributes', send: 'SendMessage' };
}

export function addScheduleRoutes(app: ConsoleApp, calls: ConsoleRouteOptions): void {
  const { config, database, accessOf } = calls;
  app.get(
    '/schedules',
    {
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

  for (const { action, summary, sends } of actions) {
    app.post(
      `/schedules/${action}`,
      { schema: { summary, body: scheduleAddress, response: { 200: Type.Object({}) } } },
      async (request) => {
        const access = accessOf(request);
        requireChanges(config);
        const { engine } = await database();
        const { all, main } = engine.databases;
        const home = all.find(({ name }) => name === (request.body.database ?? main.name));
        if (home === undefined) {
          throw new SqsError('InvalidParameterValue', 'The server has no database of that name.');
        }
        const { accountId, accessKeyId } = access;
        const key = { accountId, name: request.body.name };
        const target = await findTarget(home, key);
        const resource = await findResource(engine, accountId, target);
        access.require(permissionsFor(target).change, resource);
        if (sends) {
          access.require(permissionsFor(target).send, resource);
        }
        await changeSchedule(home, { ...key, ...target }, action, consoleActor(request, calls));
        request.log.info(
          { ...loggedOrigin(request), accountId, accessKeyId, action, schedule: key.name },
          'A schedule was changed.',
        );
        return {};
      },
    );
  }
}

/** A schedule outlives its target, which then has neither a policy nor tags. */
async function findResource(
  { databases }: Engine,
  accountId: string,
  { queueName, topicName }: ScheduleTarget,
): Promise<Resource> {
  const address = { accountId, name: queueName ?? topicName ?? '' };
  const found = await (queueName === null
    ? new Topics(databases).find(address)
    : databases.findQueue(address));
  return found ?? address;
}
