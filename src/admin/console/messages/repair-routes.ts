import { randomUUID } from 'node:crypto';
import { noCounts, participles } from '../../repair/repair-counts.ts';
import { runRepairStep } from '../../repair/repair-step.ts';
import {
  type ConsoleApp,
  type ConsoleRouteOptions,
  consoleActor,
  logChange,
  withQueue,
} from '../console-app.ts';
import { queuePath } from '../queues/queue-routes.ts';
import { repairRequest, repairStep } from '../shapes.ts';

const requiredActions = {
  redrive: 'DeleteMessage',
  discard: 'DeleteMessage',
  replay: 'SendMessage',
  expedite: 'ChangeMessageVisibility',
};

/** Adds the routes that act on every match of a search. Each request is one bounded step. */
export function addRepairRoutes(app: ConsoleApp, calls: ConsoleRouteOptions): void {
  for (const action of ['redrive', 'discard', 'replay', 'expedite'] as const) {
    const verb = participles[action];
    const actions = ['ReceiveMessage', requiredActions[action]];
    app.post(
      `/queues/:name/messages/${action}`,
      {
        schema: {
          summary: `Count or ${action} the next messages that match a search`,
          params: queuePath,
          body: repairRequest,
          response: { 200: repairStep },
        },
      },
      async (request) => {
        const { filter, to, keepsIds, isDryRun } = request.body;
        const use = { name: request.params.name, actions };
        return await withQueue(calls, request, use, async (queue, { engine: { databases } }) => {
          const counts = { ...noCounts };
          const authorize = (destination: typeof queue): void =>
            calls.accessOf(request).require('SendMessage', destination);
          try {
            const actor = { ...consoleActor(request, calls), operationId: randomUUID() };
            const context = { databases, queue, counts, authorize, actor };
            return { ...(await runRepairStep(context, { ...request.body, action })), counts };
          } finally {
            if (!isDryRun && counts.matched > 0) {
              // The values of a filter can quote message contents.
              const details = { ...counts, to, keepsIds, filteredBy: Object.keys(filter) };
              logChange(request, calls, queue, details, `Matching messages were ${verb}.`);
            }
          }
        });
      },
    );
  }
}
