import Type from 'typebox';
import { withRetentionNote } from '../../pause-retention.ts';
import { userNameOf } from '../access/session-routes.ts';
import {
  type ConsoleApp,
  type ConsoleRouteOptions,
  consoleActor,
  logChange,
  withQueue,
} from '../console-app.ts';
import { isPausedLonger, listPausedGroups } from '../messages/message-groups.ts';
import { pausedGroups } from '../shapes.ts';
import { groupPauseActions as actions, longestPauseSeconds } from '../tenants/tenant-rules.ts';
import { queuePath } from './queue-routes.ts';

const messageGroupId = Type.String({ pattern: '^[!-~]{1,128}$' });
/** Says what became of the retention. It is null unless a pause has raised that. */
const retentionNote = Type.Union([Type.String(), Type.Null()]);

export function addPauseRoutes(app: ConsoleApp, calls: ConsoleRouteOptions): void {
  for (const action of ['pause', 'resume'] as const) {
    app.post(
      `/queues/:name/${action}`,
      {
        schema: {
          summary: action === 'pause' ? 'Pause a queue' : 'Resume a queue',
          params: queuePath,
          response: { 200: Type.Object({ isChanged: Type.Boolean(), retentionNote }) },
        },
      },
      async (request) => {
        const use = { name: request.params.name, actions: ['SetQueueAttributes'] };
        const user = userNameOf(calls.accessOf(request), calls.config.access.rootKey?.accessKeyId);
        return await withQueue(calls, request, use, async (queue) => {
          const { store } = queue.home;
          const actor = consoleActor(request, calls);
          const [isChanged, note] = await withRetentionNote(queue, () =>
            action === 'pause'
              ? store.pauseQueue(queue, user ?? 'console', actor)
              : store.resumeQueue(queue, actor),
          );
          logChange(request, calls, queue, { isChanged }, `A queue was ${action}d.`);
          return { isChanged, retentionNote: note };
        });
      },
    );
  }
  addGroupRoutes(app, calls);
}

function addGroupRoutes(app: ConsoleApp, calls: ConsoleRouteOptions): void {
  app.get(
    '/queues/:name/paused-groups',
    {
      schema: {
        summary: 'The paused message groups of a queue',
        params: queuePath,
        response: { 200: pausedGroups },
      },
    },
    (request) =>
      withQueue(
        calls,
        request,
        { name: request.params.name, actions: ['ReceiveMessage'] },
        (queue) => listPausedGroups(queue.home.statements, queue),
      ),
  );

  app.post(
    '/queues/:name/pause-group',
    {
      schema: {
        summary: 'Pause a message group, for some seconds or until it is resumed',
        params: queuePath,
        body: Type.Object({
          messageGroupId,
          seconds: Type.Optional(Type.Integer({ minimum: 1, maximum: longestPauseSeconds })),
        }),
        response: {
          200: Type.Object({
            pausedUntil: pausedGroups.properties.groups.items.properties.pausedUntil,
            isPausedLonger: Type.Boolean({ description: 'Whether an earlier pause ends later' }),
            retentionNote,
          }),
        },
      },
    },
    async (request) => {
      const { messageGroupId: groupId, seconds = null } = request.body;
      const user = userNameOf(calls.accessOf(request), calls.config.access.rootKey?.accessKeyId);
      const pause = { groupId, seconds, pausedBy: user ?? 'console' };
      return await withQueue(
        calls,
        request,
        { name: request.params.name, actions },
        async (queue) => {
          const [endsAt, note] = await withRetentionNote(queue, () =>
            queue.home.store.pauseGroup(queue, pause, consoleActor(request, calls)),
          );
          logChange(request, calls, queue, { seconds }, 'A message group was paused.');
          return {
            pausedUntil: endsAt?.toISOString() ?? null,
            isPausedLonger: await isPausedLonger(queue.home.statements, endsAt, seconds),
            retentionNote: note,
          };
        },
      );
    },
  );

  app.post(
    '/queues/:name/resume-group',
    {
      schema: {
        summary: 'Resume a message group',
        params: queuePath,
        body: Type.Object({ messageGroupId }),
        response: { 200: Type.Object({ isChanged: Type.Boolean(), retentionNote }) },
      },
    },
    async (request) => {
      const { messageGroupId: groupId } = request.body;
      return await withQueue(
        calls,
        request,
        { name: request.params.name, actions },
        async (queue) => {
          const [isChanged, note] = await withRetentionNote(queue, () =>
            queue.home.store.resumeGroup(queue, groupId, consoleActor(request, calls)),
          );
          logChange(request, calls, queue, { isChanged }, 'A message group was resumed.');
          return { isChanged, retentionNote: note };
        },
      );
    },
  );
}
