import Type from 'typebox';
import { HangUpSignals } from '../../../api/http/disconnects.ts';
import { backlogStates } from '../../../core/messages/message-states.ts';
import { contention } from '../../../postgres/contention/contention.ts';
import { retryWhileBusy } from '../../../postgres/contention/retries.ts';
import { actingFor } from '../../../postgres/stores/actor.ts';
import { exportMessages } from '../../../postgres/stores/export-messages.ts';
import { onQueue } from '../../../postgres/stores/named-queue.ts';
import { searchMessageIds } from '../../../postgres/stores/search-messages.ts';
import { invalidParameter } from '../../../sqs/errors.ts';
import { requireFitting } from '../../repair/repair-step.ts';
import {
  type ConsoleApp,
  type ConsoleRouteOptions,
  consoleActor,
  logChange,
  withQueue,
} from '../console-app.ts';
import { queuePath } from '../queues/queue-routes.ts';
import {
  messageFilter,
  moveMessages,
  type SelectionOutcome,
  selectedMessages,
  selectionOutcome,
} from '../shapes.ts';
import { toDownload } from './download.ts';

/** A statement moves 16 MiB at most, so a call may need several, besides waiting for what others have locked. */
const selectionLock = { ...contention.message, limitMs: 5_000 };

/** Adds the calls about stored messages. */
export function addMessageRoutes(app: ConsoleApp, calls: ConsoleRouteOptions): void {
  const hangUps = new HangUpSignals();

  app.get(
    '/queues/:name/messages.ndjson',
    {
      schema: {
        summary: 'All matching messages of a queue as a file, in the form of `trunkline export`',
        params: queuePath,
        querystring: Type.Object(
          {
            ...messageFilter.properties,
            state: Type.Optional(Type.Enum([...backlogStates, 'retrying'])),
            errors: Type.Boolean({ description: 'Include the recorded errors.', default: false }),
          },
          { additionalProperties: false },
        ),
        produces: ['application/x-ndjson'],
      },
    },
    async (request, reply) => {
      const { name } = request.params;
      const { errors: hasErrors, ...filter } = request.query;
      const use = { name, actions: ['ReceiveMessage'] };
      const pages = await withQueue(calls, request, use, async (queue) => {
        const { pools, statements } = queue.home;
        if (Object.keys(filter).length === 0) {
          return exportMessages(pools.requests, queue, { hasErrors });
        }
        // An invalid filter must fail before the response becomes a file.
        await searchMessageIds(statements, queue.id, filter, { limit: 1 }).next();
        logChange(request, calls, queue, { filters: Object.keys(filter) }, 'A queue was searched.');
        const signal = hangUps.of(request.socket);
        const seenKeys = new Set<string>();
        return (async function* () {
          for await (const { ids } of searchMessageIds(statements, queue.id, filter, { signal })) {
            yield* exportMessages(pools.requests, queue, { ids, hasErrors, seenKeys });
          }
        })();
      });
      return reply
        .type('application/x-ndjson')
        .header('content-disposition', `attachment; filename="${name}.ndjson"`)
        .send(toDownload(reply, pages));
    },
  );

  app.post(
    '/queues/:name/messages/delete',
    {
      schema: {
        summary: 'Delete selected messages',
        params: queuePath,
        body: selectedMessages,
        response: { 200: selectionOutcome },
      },
    },
    async (request) => {
      const use = { name: request.params.name, actions: ['ReceiveMessage', 'DeleteMessage'] };
      return await withQueue(calls, request, use, async (queue) => {
        const { takesInFlight = false } = request.body;
        const outcome = await runOnSelection(request.body.ids, (ids) =>
          queue.home.statements.run(
            ...actingFor(
              consoleActor(request, calls),
              ...onQueue(
                queue,
                'select trunkline._delete_selected_messages(trunkline._require_queue($1), $2, $3) as outcomes',
                [ids, takesInFlight],
              ),
            ),
          ),
        );
        logChange(request, calls, queue, outcome, 'Selected messages were deleted.');
        return outcome;
      });
    },
  );

  app.post(
    '/queues/:name/messages/move',
    {
      schema: {
        summary: 'Move selected messages to another queue of the same type',
        params: queuePath,
        body: moveMessages,
        response: { 200: selectionOutcome },
      },
    },
    async (request) => {
      const { ids, to, takesInFlight = false } = request.body;
      const use = { name: request.params.name, actions: ['ReceiveMessage', 'DeleteMessage'] };
      return await withQueue(calls, request, use, (queue, { engine, namesakes }) =>
        withQueue(calls, request, { name: to, actions: ['SendMessage'] }, async (destination) => {
          // The statement finds the destination by its name, which may mean another queue in this database.
          const nameOf = await namesakes.namesIn(queue.accountId);
          const nameFrom = ({ home }: typeof queue) => nameOf(home.name, destination.name);
          if (nameFrom(queue) !== nameFrom(destination)) {
            const reason = `Messages from the database ${queue.home.name} would arrive in ${nameFrom(queue)} instead.`;
            throw invalidParameter(to, 'to', reason);
          }
          requireFitting(queue, destination);
          if (destination.home !== queue.home) {
            await engine.databases.route(queue.home, destination);
          }
          const outcome = await runOnSelection(ids, (some) =>
            queue.home.statements.run(
              ...actingFor(
                consoleActor(request, calls),
                ...onQueue(
                  queue,
                  `select trunkline._move_selected_messages(
                trunkline._require_queue($1),
                trunkline._require_queue((select id from trunkline.queues where account_id = $2 and name = $3)),
                $4,
                $5
              ) as outcomes`,
                  [destination.accountId, destination.name, some, takesInFlight],
                ),
              ),
            ),
          );
          destination.home.polls.wake(destination.id);
          logChange(request, calls, queue, { ...outcome, to }, 'Selected messages were moved.');
          return outcome;
        }),
      );
    },
  );
}

type Outcome = 'done' | 'in_flight' | 'missing' | 'busy' | 'blocked' | 'superseded';

async function runOnSelection(
  ids: readonly string[],
  run: (ids: readonly string[]) => Promise<{ outcomes: Outcome[] }[]>,
): Promise<SelectionOutcome> {
  const outcomes = await retryWhileBusy<string, Outcome>([...new Set(ids)], {
    lock: selectionLock,
    run: async (some) => (await run(some))[0]?.outcomes ?? [],
    busy: 'busy',
  });
  const count = (wanted: Outcome) => outcomes.filter((outcome) => outcome === wanted).length;
  return {
    done: count('done'),
    inFlight: count('in_flight') + count('blocked'),
    missing: count('missing'),
    busy: count('busy'),
    ...(count('superseded') > 0 && { superseded: count('superseded') }),
  };
}
