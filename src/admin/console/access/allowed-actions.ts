import type { Access, Resource } from '../../../access/access.ts';
import { permissionsFor, serviceOf } from '../../../access/policy/actions.ts';
import { listOf } from '../../../access/policy/document.ts';
import type { Statement } from '../../../access/policy/model.ts';
import type { Databases } from '../../../engine/routing/databases.ts';
import { isAllowed } from '../console-app.ts';
import { keepAllowed } from './visibility.ts';

/** Tells the pages what a user's policies allow, so that they can hide the rest. Each route still authorizes itself. */

const queueActions = [
  'CancelMessageMoveTask',
  'ChangeMessageVisibility',
  'DeleteMessage',
  'DeleteQueue',
  'ListMessageMoveTasks',
  'ListQueueTags',
  'PurgeQueue',
  'ReceiveMessage',
  'SendMessage',
  'SetQueueAttributes',
  'StartMessageMoveTask',
  'TagQueue',
  'UntagQueue',
];

export function allowedOnQueue(access: Access, queue: Resource): string[] {
  return queueActions.filter((action) =>
    permissionsFor(action).every((permission) => isAllowed(access, permission, queue)),
  );
}

export function allowedOnTopic(
  access: Access,
  { accountId, name, policy, tags }: Resource,
): string[] {
  const resources: Record<string, Resource> = {
    'sns:Publish': { accountId, name, policy, tags },
    'sns:Subscribe': { accountId, name, policy, tags, subscription: { protocol: 'sqs' } },
    // A topic's policy does not apply to its subscriptions.
    'sns:Unsubscribe': { accountId, name, tags },
  };
  return Object.entries(resources)
    .filter(([action, resource]) => isAllowed(access, action, resource))
    .map(([action]) => action);
}

/** The buttons for these actions appear before the user has named a queue or topic. */
const creatingActions = ['CreateQueue', 'sns:CreateTopic'];
const targetActions = [
  'SendMessage',
  'SetQueueAttributes',
  'sns:Publish',
  'sns:SetTopicAttributes',
];

/** Returns the actions that the user may be allowed on at least one queue or topic. */
export async function allowedSomewhere(databases: Databases, access: Access): Promise<string[]> {
  const actions = [...creatingActions, ...targetActions];
  if (access.user === undefined) {
    return actions;
  }
  const statements = access.identityPolicy?.statements ?? [];
  const isInKeyPolicy = (action: string): boolean => {
    const matching = statements.filter((statement) => statement.actions.has(action));
    return matching.some(({ isDenial }) => !isDenial) && !matching.some(deniesEverywhere);
  };
  const others = targetActions.filter((action) => !isInKeyPolicy(action));
  const resources = others.length > 0 ? await readGrantingResources(databases, access) : [];
  const allowed = actions.filter(isInKeyPolicy);
  for (const action of others) {
    const granting = await keepAllowed(
      resources,
      (resource) => resource.service === serviceOf(action) && isAllowed(access, action, resource),
    );
    if (granting.length > 0) {
      allowed.push(action);
    }
  }
  return allowed;
}

function deniesEverywhere({ isDenial, conditions, document }: Statement): boolean {
  return isDenial && conditions.length === 0 && listOf(document.Resource ?? []).includes('*');
}

type GrantingResource = Resource & { service: 'sqs' | 'sns' };

/** Only a policy that names the user, or has a wildcard, can allow what the user's own policy does not. */
async function readGrantingResources(
  databases: Databases,
  { accountId, user }: Access,
): Promise<GrantingResource[]> {
  const lists = await databases.queryAll(({ statements }) =>
    statements.run<GrantingResource>(
      `select service, account_id as "accountId", name, policy, tags
      from (
        select 'sqs' as service, account_id, name, policy, tags from trunkline.queues where forwards_to is null
        union all
        select 'sns', account_id, name, attributes ->> 'Policy', tags from trunkline.topics
      ) as resource
      where account_id = $1 and (strpos(policy, $2) > 0 or strpos(policy, '"*"') > 0)`,
      [accountId, user?.userName ?? ''],
    ),
  );
  return lists.flat();
}
