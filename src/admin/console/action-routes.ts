import { execute } from '../../api/operations/execute.ts';
import { operations } from '../../api/operations/registry.ts';
import { readJsonShape } from '../../api/protocol/json-shape.ts';
import { maxMessageSizeBytes } from '../../config/setting-values.ts';
import { type ConsoleApp, type ConsoleRouteOptions, requireChanges } from './console-app.ts';

/** Actions that change nothing. A receive hides messages from others. */
const readingActions: ReadonlySet<string> = new Set([
  'GetQueueAttributes',
  'GetQueueUrl',
  'ListDeadLetterSourceQueues',
  'ListMessageMoveTasks',
  'ListQueues',
  'ListQueueTags',
]);

/** Adds a call for each action of SQS, with the input and output that it has in the JSON protocol. */
export function addActionRoutes(app: ConsoleApp, calls: ConsoleRouteOptions): void {
  const { config, database, accessOf, baseUrl } = calls;
  for (const { action, shapes } of operations.values()) {
    app.post(
      `/actions/${action}`,
      {
        schema: {
          summary: `The action ${action} of SQS`,
          body: shapes.input,
          response: { 200: shapes.output },
        },
        // The operation reads its input as leniently as that of the JSON protocol, and has AWS's errors.
        validatorCompiler: () => () => true,
        serializerCompiler: () => JSON.stringify,
        // JSON may escape each character of a message with six bytes. A mebibyte is enough for the rest.
        // The stored limit is not known yet, because routes are added before the database opens.
        bodyLimit: 6 * (config.limits?.messageSizeBytes ?? maxMessageSizeBytes) + 1024 * 1024,
        onRequest: async (request) => {
          accessOf(request);
          if (!readingActions.has(action)) {
            requireChanges(config);
          }
        },
      },
      async (request, reply) => {
        const { contexts } = await database();
        const context = contexts.of(request, reply, accessOf(request), {
          baseUrl: () => baseUrl(request),
          pathQueue: undefined,
        });
        const { body } = await execute(context, {
          action,
          isAllowedAnywhere: true,
          readInput: (shape) => readJsonShape(shape, request.body ?? {}),
          writeOutput: (_action, _shape, output) => ({
            status: 200,
            headers: {},
            body: JSON.stringify(output),
          }),
        });
        return reply.type('application/json').send(body);
      },
    );
  }
}
