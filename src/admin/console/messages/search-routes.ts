import Type from 'typebox';
import { HangUpSignals } from '../../../api/http/disconnects.ts';
import { isSearch } from '../../../core/messages/message-search.ts';
import { storable } from '../../topics/shapes.ts';
import { allowedOnQueue } from '../access/allowed-actions.ts';
import { type ConsoleApp, type ConsoleRouteOptions, logChange, withQueue } from '../console-app.ts';
import { queuePath } from '../queues/queue-routes.ts';
import {
  type DeadLetterReasons,
  deadLetterReasons,
  followedMessage,
  type JobReport,
  jobReport,
  keyedMessages,
  type MessageStackTrace,
  messageFilter,
  messageLocation,
  messageStackTrace,
  messages,
  type OldestMessage,
  oldestMessage,
  type RetryReasons,
  retryReasons,
  rowId,
} from '../shapes.ts';
import { followMessage } from './follow-message.ts';
import { locateMessage } from './locate-message.ts';
import { findKeyedMessages } from './message-keys.ts';
import { readMessages } from './messages.ts';

const cursor = Type.Optional(
  Type.String({
    description: 'Runs one step: `start`, or the cursor of the previous response.',
    pattern: '^[ -~]{1,100}$',
  }),
);

const messageKey = Type.String({
  description: 'The whole key of a job or a message.',
  pattern: storable,
  minLength: 1,
  maxLength: 256,
});

/** Downloads and bulk actions take only the conditions of `messageFilter`. */
const listFilter = { ...messageFilter.properties, key: Type.Optional(messageKey) };

/** Adds the routes that read a queue's contents. */
export function addSearchRoutes(app: ConsoleApp, calls: ConsoleRouteOptions): void {
  const hangUps = new HangUpSignals();

  app.get(
    '/messages/:messageId',
    {
      config: { readsAllDatabases: true },
      schema: {
        summary: 'Find a message by its ID in all queues and archives',
        params: Type.Object({ messageId: Type.String({ format: 'uuid' }) }),
        response: { 200: messageLocation },
      },
    },
    async (request) => {
      return await locateMessage(
        await calls.database(),
        calls.accessOf(request),
        request.params.messageId,
      );
    },
  );

  app.get(
    '/messages/:messageId/details',
    {
      config: { readsAllDatabases: true },
      schema: {
        summary: 'Read a message by its ID, in whichever queue or archive it is now',
        params: Type.Object({ messageId: Type.String({ format: 'uuid' }) }),
        querystring: Type.Object({
          queue: Type.Optional(
            Type.String({ description: 'A queue to search if the ID alone does not find it.' }),
          ),
        }),
        response: { 200: followedMessage },
      },
    },
    async (request) => {
      return await followMessage(
        await calls.database(),
        calls.accessOf(request),
        { messageId: request.params.messageId, lastQueueName: request.query.queue },
        hangUps.of(request.socket),
      );
    },
  );

  app.get(
    '/keys',
    {
      config: { readsAllDatabases: true },
      schema: {
        summary: 'Find the unfinished jobs and the waiting messages with a key in all queues',
        querystring: Type.Object({ key: messageKey }),
        response: { 200: keyedMessages },
      },
    },
    async (request) => {
      const access = calls.accessOf(request);
      const { engine } = await calls.database();
      return await findKeyedMessages(engine.databases, access, request.query.key);
    },
  );

  app.get(
    '/queues/:name/oldest-message',
    {
      schema: {
        summary: 'The ID of the message that has been due the longest',
        params: queuePath,
        response: { 200: oldestMessage },
      },
    },
    async (request): Promise<OldestMessage> => {
      const use = { name: request.params.name, actions: ['ReceiveMessage'] };
      const [found] = await withQueue(calls, request, use, (queue) =>
        queue.home.statements.run<OldestMessage>(
          'select id::text from trunkline._find_oldest_due(trunkline._require_queue($1), clock_timestamp())',
          [queue.id],
        ),
      );
      return { id: found?.id ?? null };
    },
  );

  app.get(
    '/queues/:name/messages',
    {
      schema: {
        summary: 'List or search stored messages, without receiving them',
        params: queuePath,
        querystring: Type.Object(
          {
            ...listFilter,
            newest: Type.Boolean({ description: 'Begin with the latest.', default: false }),
            byAge: Type.Boolean({
              description:
                'List in the order of sending, as a search does, instead of the order of becoming visible.',
              default: false,
            }),
            running: Type.Boolean({
              description:
                'Leave out the retrying messages of the state `in_flight`. A search still counts them toward its limit.',
              default: false,
            }),
            limit: Type.Integer({ default: 50, minimum: 1, maximum: 1_000 }),
            cursor,
          },
          { additionalProperties: false },
        ),
        response: { 200: messages },
      },
    },
    async (request) => {
      const { query } = request;
      const use = { name: request.params.name, actions: ['ReceiveMessage'] };
      return await withQueue(calls, request, use, async (queue) => {
        const found = await readMessages(
          queue.home.statements,
          queue,
          query,
          hangUps.of(request.socket),
        );
        const {
          newest: _newest,
          byAge: _byAge,
          running: _running,
          limit: _limit,
          cursor: from = 'start',
          ...filter
        } = query;
        if (isSearch(filter) && from === 'start') {
          // Only the names are logged, since the values may be personal data.
          const filters = Object.keys(listFilter).filter((name) => name in filter);
          logChange(request, calls, queue, { filters }, 'A queue was searched.');
        }
        return found;
      });
    },
  );

  // A stack trace can have 4 kB, which is too much for every message of a list.
  app.get(
    '/queues/:name/messages/:id/stack-trace',
    {
      schema: {
        summary: 'The stack trace of the last error of a stored or archived message, by its `id`',
        params: Type.Object({ ...queuePath.properties, id: rowId }),
        response: { 200: messageStackTrace },
      },
    },
    async (request): Promise<MessageStackTrace> => {
      const use = { name: request.params.name, actions: ['ReceiveMessage'] };
      const [found] = await withQueue(calls, request, use, (queue) =>
        queue.home.statements.run<MessageStackTrace>(
          'select trunkline._show_stack_trace(trunkline._require_queue($1), $2) as "stackTrace"',
          [queue.id, request.params.id],
        ),
      );
      return { stackTrace: found?.stackTrace ?? null };
    },
  );

  // A result can have 64 KiB, so lists leave it out, too.
  app.get(
    '/queues/:name/messages/:id/report',
    {
      schema: {
        summary: 'The result of a done job or the progress of a running one, by its `id`',
        params: Type.Object({ ...queuePath.properties, id: rowId }),
        response: { 200: jobReport },
      },
    },
    async (request) => {
      const use = { name: request.params.name, actions: ['ReceiveMessage'] };
      const [report] = await withQueue(calls, request, use, (queue) =>
        queue.home.statements.run<JobReport>(
          'select result, progress from trunkline._show_job_report(trunkline._require_queue($1), $2)',
          [queue.id, request.params.id],
        ),
      );
      return report;
    },
  );

  app.get(
    '/queues/:name/dead-letter-reasons',
    {
      schema: {
        summary: 'Count the dead letters in a queue by source and reason, one step at a time',
        params: queuePath,
        querystring: Type.Object({ cursor }),
        response: { 200: deadLetterReasons },
      },
    },
    async (request) => {
      const use = { name: request.params.name, actions: ['ReceiveMessage'] };
      return await withQueue(calls, request, use, async (queue) => {
        const [step] = await queue.home.statements.run<DeadLetterReasons>(
          `select reasons, examined, next_cursor as cursor
          from trunkline._count_dead_letters(trunkline._require_queue($1), nullif($2, 'start'))`,
          [queue.id, request.query.cursor],
        );
        return step && { ...step, allowedActions: allowedOnQueue(calls.accessOf(request), queue) };
      });
    },
  );

  app.get(
    '/queues/:name/retry-reasons',
    {
      schema: {
        summary: 'Count the retrying messages in a queue by reason',
        params: queuePath,
        response: { 200: retryReasons },
      },
    },
    async (request) => {
      const use = { name: request.params.name, actions: ['ReceiveMessage'] };
      const [counted] = await withQueue(calls, request, use, (queue) =>
        queue.home.statements.run<RetryReasons>(
          'select reasons, is_partial as "isPartial" from trunkline._count_retries(trunkline._require_queue($1))',
          [queue.id],
        ),
      );
      return counted;
    },
  );
}
