import Type from 'typebox';
import { invalidParameter } from '../../../sqs/errors.ts';
import {
  type ConsoleApp,
  type ConsoleRouteOptions,
  consoleActor,
  logChange,
  withQueue,
} from '../console-app.ts';
import { queueSummary } from '../shapes.ts';
import { queuePath } from './queue-routes.ts';

/** With a type, Fastify would coerce an empty string or false to null, which removes the limit. */
const limit = Type.Optional(
  Type.Unknown({
    description: 'A number. Null removes the limit, and an omitted one stays as it is.',
  }),
);

export function addLimitRoutes(app: ConsoleApp, calls: ConsoleRouteOptions): void {
  app.post(
    '/queues/:name/limits',
    {
      schema: {
        summary: 'Set the limits of a queue',
        params: queuePath,
        body: Type.Object({ maxInFlight: limit, maxPerSecond: limit, maxInFlightPerGroup: limit }),
        response: {
          200: Type.Pick(queueSummary, ['maxInFlight', 'maxPerSecond', 'maxInFlightPerGroup']),
        },
      },
    },
    async (request) => {
      const { body } = request;
      const limits = {
        maxInFlight: readLimit('maxInFlight', body.maxInFlight, 'an integer'),
        maxPerSecond: readLimit('maxPerSecond', body.maxPerSecond, 'a number'),
        maxInFlightPerGroup: readLimit(
          'maxInFlightPerGroup',
          body.maxInFlightPerGroup,
          'an integer',
        ),
      };
      const use = { name: request.params.name, actions: ['SetQueueAttributes'] };
      return await withQueue(calls, request, use, async (queue) => {
        await queue.home.store.setLimits(queue, limits, consoleActor(request, calls));
        logChange(request, calls, queue, limits, 'The limits of a queue were set.');
        return await queue.home.store.readLimits(queue.id);
      });
    },
  );
}

/** The database checks the range. */
function readLimit(
  name: string,
  value: unknown,
  kind: 'an integer' | 'a number',
): number | null | undefined {
  const isOfKind = kind === 'an integer' ? Number.isSafeInteger : Number.isFinite;
  if (value === undefined || value === null || (typeof value === 'number' && isOfKind(value))) {
    return value;
  }
  throw invalidParameter(JSON.stringify(value).slice(0, 100), name, `Must be ${kind} or null.`);
}
