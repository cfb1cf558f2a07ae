import Type, { type TObject } from 'typebox';
import { execute } from '../../../api/operations/execute.ts';
import { operations } from '../../../api/operations/registry.ts';
import { readJsonShape } from '../../../api/protocol/json-shape.ts';
import { snsActions } from '../../../api/sns/service.ts';
import { maxMessageSizeBytes } from '../../../config/setting-values.ts';
import { SqsError } from '../../../sqs/errors.ts';
import type { ConsoleApp, ConsoleRouteOptions } from '../console-app.ts';
import { type Members, repeatWatches } from './repeated-actions.ts';

/** Actions that change nothing. A receive hides messages from others. */
const readingActions: ReadonlySet<string> = new Set([
  'GetQueueAttributes',
  'GetQueueUrl',
  'ListDeadLetterSourceQueues',
  'ListMessageMoveTasks',
  'ListQueues',
  'ListQueueTags',
]);

const topicActions: ReadonlySet<string> = new Set([
  'CreateTopic',
  'Publish',
  'Subscribe',
  'Unsubscribe',
]);

const repeatFlag = {
  IsRepeat: Type.Optional(
    Type.Boolean({
      description:
        'Nothing was done, since it exists already, is a duplicate, or has a stale receipt handle.',
    }),
  ),
};

/** Adds a route for each SQS action, and for the SNS actions that the console uses, with JSON input and output. */
export function addActionRoutes(app: ConsoleApp, calls: ConsoleRouteOptions): void {
  const { config, database, accessOf, baseUrl } = calls;
  const ofSns = snsActions.filter(({ action }) => topicActions.has(action));
  for (const { action, shapes } of [...operations.values(), ...ofSns]) {
    const isSns = topicActions.has(action);
    const watch = repeatWatches[action];
    app.post(
      `/actions/${action}`,
      {
        schema: {
          summary: `The action ${action} of ${isSns ? 'SNS' : 'SQS'}`,
          body: shapes.input,
          response: {
            200: watch
              ? Type.Object({ ...(shapes.output as TObject).properties, ...repeatFlag })
              : shapes.output,
          },
        },
        // The operation reads its input as leniently as that of the JSON protocol, and has AWS's errors.
        validatorCompiler: () => () => true,
        serializerCompiler: () => JSON.stringify,
        // JSON may escape each character of a message with six bytes. A mebibyte is enough for the rest.
        // The stored limit is not known yet, because routes are added before the database opens.
        bodyLimit: 6 * (config.limits?.messageSizeBytes ?? maxMessageSizeBytes) + 1024 * 1024,
        config: { changesNothing: readingActions.has(action) },
        onRequest: async (request) => {
          accessOf(request);
        },
      },
      async (request, reply) => {
        const { contexts, sns, engine } = await database();
        const context = contexts.of(request, reply, accessOf(request), {
          baseUrl: () => baseUrl(request),
          pathQueue: undefined,
          source: 'console',
        });
        const input = readJsonShape(shapes.input, request.body ?? {});
        if (isSns) {
          rejectUnpairedSurrogates(input);
        }
        const isRepeat = await watch?.(input as Members, context, engine.databases);
        const { body } = await execute(
          context,
          {
            action,
            isAllowedAnywhere: true,
            readInput: () => input as never,
            writeOutput: (_action, _shape, output) => ({
              status: 200,
              headers: {},
              body: JSON.stringify(
                isRepeat?.(output as Members) ? { ...(output as Members), IsRepeat: true } : output,
              ),
            }),
          },
          isSns ? sns : undefined,
        );
        return reply.type('application/json').send(body);
      },
    );
  }
}

/** The SNS actions do not expect them, because the Query protocol cannot carry them. */
function rejectUnpairedSurrogates(input: unknown): void {
  if (typeof input === 'object' && input !== null) {
    Object.entries(input).flat().forEach(rejectUnpairedSurrogates);
  } else if (typeof input === 'string' && /\p{Cs}/u.test(input)) {
    throw new SqsError('InvalidParameterValue', 'The request contains an unpaired surrogate.');
  }
}
