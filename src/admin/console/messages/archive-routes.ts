import Type from 'typebox';
import { invalidParameter } from '../../../sqs/errors.ts';
import { readArchiveStatus } from '../../archive-status.ts';
import {
  type ConsoleApp,
  type ConsoleRouteOptions,
  consoleActor,
  logChange,
  withQueue,
} from '../console-app.ts';
import { queuePath } from '../queues/queue-routes.ts';
import { archiveStatus } from '../shapes.ts';

export function addArchiveRoutes(app: ConsoleApp, calls: ConsoleRouteOptions): void {
  const schema = { params: queuePath, response: { 200: archiveStatus } };
  app.get(
    '/queues/:name/archive',
    {
      config: { readsAllDatabases: true },
      schema: { ...schema, summary: 'The retention, size and timings of an archive' },
    },
    async (request) => {
      const use = { name: request.params.name, actions: ['GetQueueAttributes'] };
      return await withQueue(calls, request, use, (queue, { engine }) =>
        readArchiveStatus(engine.databases, queue),
      );
    },
  );

  // As an integer, Fastify would coerce null and false to 0, which deletes the archive.
  const body = Type.Object({
    retentionSeconds: Type.Unknown({
      description: 'An integer. 0 turns the archive off and empties it.',
    }),
  });
  app.post(
    '/queues/:name/archive',
    { schema: { ...schema, summary: 'Set the retention of an archive', body } },
    async (request) => {
      const { retentionSeconds } = request.body;
      if (typeof retentionSeconds !== 'number' || !Number.isSafeInteger(retentionSeconds)) {
        throw invalidParameter(
          JSON.stringify(retentionSeconds),
          'retentionSeconds',
          'Must be an integer.',
        );
      }
      const use = { name: request.params.name, actions: ['SetQueueAttributes'] };
      return await withQueue(calls, request, use, async (queue, { engine }) => {
        await queue.home.store.setArchiveRetention(
          queue,
          retentionSeconds,
          consoleActor(request, calls),
        );
        logChange(request, calls, queue, { retentionSeconds }, 'The archive retention was set.');
        return await readArchiveStatus(engine.databases, queue);
      });
    },
  );
}
