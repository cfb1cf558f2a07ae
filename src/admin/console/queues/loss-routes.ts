import Type from 'typebox';
import {
  lossesOfArchiveRetention,
  lossesOfPolicyRemoval,
  lossesOfPurge,
  lossesOfQueueDeletion,
  lossesOfRetention,
} from '../../losses.ts';
import { readViewer } from '../access/visibility.ts';
import { type ConsoleApp, type ConsoleRouteOptions, withQueue } from '../console-app.ts';
import { queuePath } from './queue-routes.ts';

export function addLossRoutes(app: ConsoleApp, calls: ConsoleRouteOptions): void {
  app.get(
    '/queues/:name/losses',
    {
      config: { readsAllDatabases: true },
      schema: {
        summary: 'What a change of a queue would destroy or break now, in sentences',
        params: queuePath,
        querystring: Type.Object({
          change: Type.Enum(['delete', 'purge', 'retention', 'archive-retention', 'remove-policy']),
          seconds: Type.Integer({
            description: 'The new retention.',
            default: 0,
            minimum: 0,
            maximum: 2 ** 31 - 1,
          }),
        }),
        response: { 200: Type.Object({ losses: Type.Array(Type.String()) }) },
      },
    },
    async (request) => {
      const { change, seconds } = request.query;
      const access = calls.accessOf(request);
      const use = { name: request.params.name, actions: ['GetQueueAttributes'] };
      const losses = await withQueue(calls, request, use, async (cached, { engine, namesakes }) => {
        const { databases } = engine;
        // A purge elsewhere gives the queue a new ID, under which its messages are counted.
        const address = { accountId: cached.accountId, name: use.name };
        const queue = (await namesakes.findQueue(address)) ?? cached;
        const findViewer = () => access.user && readViewer(databases, access);
        switch (change) {
          case 'delete':
            return await lossesOfQueueDeletion(databases, queue, await findViewer());
          case 'purge':
            return await lossesOfPurge(databases, queue, await findViewer());
          case 'retention':
            return Object.values(await lossesOfRetention(queue, seconds)).flat();
          case 'archive-retention':
            return await lossesOfArchiveRetention(databases, queue, seconds);
          case 'remove-policy':
            return await lossesOfPolicyRemoval(databases, queue, await findViewer());
        }
      });
      return { losses };
    },
  );
}
