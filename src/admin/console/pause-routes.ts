import Type from 'typebox';
import {
  type ConsoleApp,
  type ConsoleRouteOptions,
  consoleActor,
  logChange,
  requireChanges,
  withQueue,
} from './console-app.ts';
import { queuePath } from './queue-routes.ts';
import { userNameOf } from './session-routes.ts';

export function addPauseRoutes(app: ConsoleApp, calls: ConsoleRouteOptions): void {
  for (const action of ['pause', 'resume'] as const) {
    app.post(
      `/queues/:name/${action}`,
      {
        schema: {
          summary: action === 'pause' ? 'Pause a queue' : 'Resume a queue',
          params: queuePath,
          response: { 200: Type.Object({ isChanged: Type.Boolean() }) },
        },
      },
      async (request) => {
        requireChanges(calls.config);
        const use = { name: request.params.name, actions: ['SetQueueAttributes'] };
        const user = userNameOf(calls.accessOf(request), calls.config.access.rootKey?.accessKeyId);
        return await withQueue(calls, request, use, async (queue) => {
          const { store } = queue.home;
          const actor = consoleActor(request, calls);
          const isChanged = await (action === 'pause'
            ? store.pauseQueue(queue.id, user ?? 'console', actor)
            : store.resumeQueue(queue.id, actor));
          logChange(request, calls, queue, { isChanged }, `A queue was ${action}d.`);
          return { isChanged };
        });
      },
    );
  }
}
