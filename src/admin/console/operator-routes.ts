import type { Resource } from '../../access/access.ts';
import { explainAccess } from '../../access/explain-access.ts';
import { PolicyError } from '../../access/policy/document.ts';
import { originOf } from '../../api/http/request-parts.ts';
import { urlSourceOf } from '../../config/database-settings.ts';
import { isUnavailable } from '../../engine/routing/database-set.ts';
import { explainUnreachable } from '../../postgres/connections/connect.ts';
import { withPlace } from '../../postgres/statements/database-fault.ts';
import { isUnreachable, toClientError } from '../../postgres/statements/sqlstate.ts';
import { SqsError } from '../../sqs/errors.ts';
import type { Finding } from '../doctor/finding.ts';
import { type Examination, examineOne, joinFindings } from '../doctor/several-databases.ts';
import { readViewer } from './access/visibility.ts';
import { adviseWithoutCommands } from './advice.ts';
import { type ConsoleApp, type ConsoleRouteOptions, withQueue } from './console-app.ts';
import { type Health, health, type PolicyAnswer, policyAnswer, policyQuestion } from './shapes.ts';

/** Health concerns the whole server, so it is for those who may list the queues of the server's account. */
export function healthResource({ accountId }: { accountId: string }): Resource {
  return { accountId, name: '' };
}

/** Adds the calls for those who look after the server: about the database, and about policies. */
export function addOperatorRoutes(app: ConsoleApp, calls: ConsoleRouteOptions): void {
  const { database, accessOf } = calls;

  app.get(
    '/health',
    {
      config: { readsAllDatabases: true },
      schema: { summary: 'What `trunkline doctor` finds', response: { 200: health } },
    },
    async (request): Promise<Health> => {
      const { config, engine, availability } = await database();
      const access = accessOf(request);
      access.require('ListQueues', healthResource(config));
      const viewer = access.user && (await readViewer(engine.databases, access));
      const isApplication = access.applicationUser !== undefined;
      const examinations = await Promise.all(
        engine.databases.all.map(({ name, pools }) =>
          examineOne(config.databases && name, {
            config,
            pool: pools.requests,
            viewer,
            isApplication,
          }).catch((error: unknown): Examination => {
            const settings = config.databases?.find((one) => one.name === name);
            if (settings === undefined || !isUnavailable(error)) {
              throw error;
            }
            availability.noteMissing(name);
            // An access key may learn the name of a database, but not its address.
            const text =
              isUnreachable(error) && viewer === undefined
                ? explainUnreachable(error, settings.url, urlSourceOf(config, settings))
                : (toClientError(withPlace(error, pools.requests)) as SqsError).message;
            return { name, findings: [{ level: 'problem', about: 'connection', text }] };
          }),
        ),
      );
      // An application does not have the servers' encryption key, so it cannot tell whether access keys work.
      const applies = ({ about }: Finding): boolean => !isApplication || about !== 'access keys';
      const findings = joinFindings(examinations, viewer).filter(applies);
      return { findings: isApplication ? findings.map(adviseWithoutCommands) : findings };
    },
  );

  app.post(
    '/policy/explain',
    {
      config: { changesNothing: true },
      schema: {
        summary: 'Whether a request would be allowed, and by which statement',
        body: policyQuestion,
        response: { 200: policyAnswer },
      },
    },
    async (request): Promise<PolicyAnswer> => {
      const { accessKeyId, action, queue: name, policy } = request.body;
      const access = accessOf(request);
      // For those who may change the policy of the queue, about keys of their account.
      const use = { name, actions: ['SetQueueAttributes'] };
      return await withQueue(calls, request, use, async (queue, { config, keys }) => {
        const hasKeys = await keys.hasAny();
        if (accessKeyId !== null && hasKeys) {
          const isRoot = accessKeyId === config.access.rootKey?.accessKeyId;
          const owner = isRoot ? config : await keys.find(accessKeyId);
          if (owner?.accountId !== access.accountId) {
            throw new SqsError(
              'InvalidParameterValue',
              `The access key ${accessKeyId} belongs to another account or does not exist, so it cannot be tested here.`,
            );
          }
        }
        const { isAllowed, explanation, warnings } = await explainAccess(
          {
            accessKeyId: accessKeyId ?? undefined,
            action,
            queue: { ...queue, policy: (policy ?? queue.policy) || undefined },
            origin: originOf(request),
          },
          { config, keys },
        );
        if (access.applicationUser !== undefined && !hasKeys) {
          warnings.push(
            'This console cannot see the settings of your servers. One that requires signatures applies the policy.',
          );
        }
        return { isAllowed, explanation: [explanation, ...warnings].join('\n') };
      }).catch((error: unknown) => {
        throw error instanceof PolicyError
          ? new SqsError('InvalidAttributeValue', error.message)
          : error;
      });
    },
  );
}
