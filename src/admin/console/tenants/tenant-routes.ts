import type { FastifyRequest } from 'fastify';
import Type from 'typebox';
import { HangUpSignals } from '../../../api/http/disconnects.ts';
import type { RequestErrors } from '../../../api/http/request-errors.ts';
import type { LocatedQueue } from '../../../engine/queue-database.ts';
import { SqsError } from '../../../sqs/errors.ts';
import { isMessageIdentifier } from '../../../sqs/text.ts';
import { withRetentionNote } from '../../pause-retention.ts';
import { userNameOf } from '../access/session-routes.ts';
import {
  type ConsoleApp,
  type ConsoleRouteOptions,
  consoleActor,
  logChange,
  withQueue,
} from '../console-app.ts';
import { isPausedLonger } from '../messages/message-groups.ts';
import { listTenantBacklogs } from './tenant-backlogs.ts';
import { groupPauseActions, longestPauseSeconds } from './tenant-rules.ts';
import {
  pausedTenants,
  pausedTenantsQuery,
  type TenantOutcome,
  tenantBacklogs,
  tenantChange,
  tenantOutcome,
  tenantQueues,
  tenantQueuesQuery,
} from './tenant-shapes.ts';
import { listPausedTenants, listTenantQueues, signPause } from './tenants.ts';

/** Adds the calls about one message group in many queues. */
export function addTenantRoutes(
  app: ConsoleApp,
  calls: ConsoleRouteOptions,
  errors: RequestErrors,
): void {
  const { database, accessOf } = calls;
  const hangUps = new HangUpSignals();

  async function changeEach(
    request: FastifyRequest,
    queueNames: readonly string[],
    change: (queue: LocatedQueue) => Promise<void>,
  ): Promise<TenantOutcome> {
    const outcome: TenantOutcome = { done: [], failed: [], retentionNotes: [] };
    // A locked queue must not hold up the others.
    await Promise.all(
      [...new Set(queueNames)].map(async (name) => {
        try {
          const [, note] = await withQueue(
            calls,
            request,
            { name, actions: groupPauseActions },
            (queue) => withRetentionNote(queue, () => change(queue)),
          );
          outcome.done.push(name);
          if (note !== null) {
            outcome.retentionNotes.push({ queueName: name, note });
          }
        } catch (thrown) {
          const { errorName: code, message } = errors.toSqsError(thrown, request);
          outcome.failed.push({ queueName: name, code, message });
        }
      }),
    );
    return outcome;
  }

  app.get(
    '/tenants/paused',
    {
      config: { readsAllDatabases: true },
      schema: {
        summary: 'The paused message groups of all queues',
        querystring: pausedTenantsQuery,
        response: { 200: pausedTenants },
      },
    },
    async (request) => {
      const access = accessOf(request);
      return await listPausedTenants((await database()).engine.databases, access, request.query);
    },
  );

  app.get(
    '/tenants/backlogs',
    {
      config: { readsAllDatabases: true },
      schema: {
        summary: 'The message groups with the most visible messages, across queues',
        response: { 200: tenantBacklogs },
      },
    },
    async (request) => {
      const access = accessOf(request);
      return await listTenantBacklogs(await database(), access, hangUps.of(request.socket));
    },
  );

  app.get(
    '/tenants/queues',
    {
      config: { readsAllDatabases: true },
      schema: {
        summary: 'The queues in which the caller may pause or resume a tenant',
        querystring: tenantQueuesQuery,
        response: { 200: tenantQueues },
      },
    },
    async (request) => {
      const access = accessOf(request);
      const { databases } = (await database()).engine;
      return await listTenantQueues(databases, access, request.query.paused);
    },
  );

  app.post(
    '/tenants/pause',
    {
      schema: {
        summary: 'Pause a tenant in several queues, for some seconds or until it is resumed',
        body: Type.Object({
          ...tenantChange.properties,
          seconds: Type.Optional(Type.Integer({ minimum: 1, maximum: longestPauseSeconds })),
        }),
        response: { 200: tenantOutcome },
      },
    },
    async (request) => {
      const { name, queueNames, seconds = null } = request.body;
      const user =
        userNameOf(accessOf(request), calls.config.access.rootKey?.accessKeyId) ?? 'console';
      const longerPauses: TenantOutcome['longerPauses'] = [];
      const outcome = await changeEach(request, queueNames, async (queue) => {
        const { groupId, isPossible } = await findGroup(queue, name);
        if (!isPossible) {
          throw new SqsError(
            'InvalidParameterValue',
            'This name is not a valid message group ID, and the queue derives no groups from keys.',
          );
        }
        const pause = {
          groupId,
          seconds,
          pausedBy: groupId === name ? user : signPause(user, name),
        };
        const endsAt = await queue.home.store.pauseGroup(
          queue,
          pause,
          consoleActor(request, calls),
        );
        if (await isPausedLonger(queue.home.statements, endsAt, seconds)) {
          longerPauses.push({ queueName: queue.name, pausedUntil: endsAt?.toISOString() ?? null });
        }
        logChange(request, calls, queue, { seconds }, 'A message group was paused.');
      });
      return { ...outcome, ...(longerPauses.length > 0 && { longerPauses }) };
    },
  );

  app.post(
    '/tenants/resume',
    {
      schema: {
        summary: 'Resume a tenant in several queues',
        body: tenantChange,
        response: { 200: tenantOutcome },
      },
    },
    async (request) => {
      const { name, queueNames } = request.body;
      return await changeEach(request, queueNames, async (queue) => {
        const { groupId } = await findGroup(queue, name);
        const actor = consoleActor(request, calls);
        const isChanged = await queue.home.store.resumeGroup(queue, groupId, actor);
        logChange(request, calls, queue, { isChanged }, 'A message group was resumed.');
      });
    },
  );
}

interface Group {
  groupId: string;
  /** Whether new messages of the queue can get this group. */
  isPossible: boolean;
}

/** Resolves a name as a job's `pauseGroup` does. */
async function findGroup({ id, home }: LocatedQueue, name: string): Promise<Group> {
  if (isMessageIdentifier(name)) {
    return { groupId: name, isPossible: true };
  }
  const [group] = await home.statements.run<Group>(
    `select
      trunkline._key_as_group_id($2) as "groupId",
      trunkline._group_of_key(trunkline._require_queue($1), $2) is not null as "isPossible"`,
    [id, name],
  );
  return group ?? { groupId: name, isPossible: false };
}
