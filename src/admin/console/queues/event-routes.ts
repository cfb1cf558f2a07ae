import Type from 'typebox';
import { queueDoesNotExist } from '../../../sqs/errors.ts';
import { isPossible } from '../../../sqs/queue-address.ts';
import { type EventList, eventList } from '../../event-shapes.ts';
import { mergeEvents, readEvents } from '../../events.ts';
import { type ConsoleApp, type ConsoleRouteOptions, isAllowed } from '../console-app.ts';
import { splitName } from '../databases/namesakes.ts';
import { queuePath } from './queue-routes.ts';

const eventQuery = Type.Object({
  action: Type.Optional(Type.String({ pattern: '^[a-z_]{1,64}$' })),
  offset: Type.Integer({ minimum: 0, maximum: 100_000, default: 0 }),
  limit: Type.Integer({ minimum: 1, maximum: 1_000, default: 50 }),
});

export function addEventRoutes(app: ConsoleApp, { database, accessOf }: ConsoleRouteOptions): void {
  app.get(
    '/queues/:name/events',
    {
      config: { readsAllDatabases: true },
      schema: {
        summary: 'The administrative changes to a queue, the newest first, even after its deletion',
        params: queuePath,
        querystring: eventQuery,
        response: { 200: eventList },
      },
    },
    async (request): Promise<EventList> => {
      const access = accessOf(request);
      const { accountId } = access;
      const [name, only] = splitName(request.params.name);
      const address = { accountId, name };
      if (!isPossible(address)) {
        throw queueDoesNotExist();
      }
      const { engine, namesakes } = await database();
      // A deleted queue has neither a policy nor tags.
      const queue =
        (await namesakes.findQueue({ accountId, name: request.params.name })) ?? address;
      access.require('GetQueueAttributes', queue);
      const hidesGroups = !isAllowed(access, 'ReceiveMessage', queue);
      const { action, offset, limit } = request.query;
      const end = offset + limit;
      const query = { accountId, queueName: address.name, action, limit: end + 1, hidesGroups };
      const found = mergeEvents(
        await engine.databases.queryAll(async ({ name: home, statements }) =>
          home === (only ?? home) ? await readEvents(statements.typed, query) : [],
        ),
      );
      return { events: found.slice(offset, end), hasMore: found.length > end };
    },
  );
}
