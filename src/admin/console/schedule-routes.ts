import Type from 'typebox';
import { loggedOrigin } from '../../api/http/request-parts.ts';
import { SqsError } from '../../sqs/errors.ts';
import { type ConsoleApp, type ConsoleRouteOptions, consoleActor, requireChanges } from './console-app.ts';
import { authorizeTask } from './schedule-permissions.ts';
import {
  type ScheduleAction,
  type ScheduleList,
  scheduleAddress,
  scheduleList,
  scheduleQuery,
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

  for (const { action, summary } of actions) {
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
        await authorizeTask(engine.databases, access, action, target);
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
