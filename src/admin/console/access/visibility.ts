import type { Access, Resource } from '../../../access/access.ts';
import type { Databases } from '../../../engine/routing/databases.ts';
import type { Target, Viewer } from '../../viewer.ts';
import { isAllowed } from '../console-app.ts';
import type { ForwardedQueues } from '../databases/forwarded-queues.ts';
import { forEachInSlices } from '../slices.ts';

export async function keepAllowed<Item>(
  items: readonly Item[],
  isItemAllowed: (item: Item) => boolean,
): Promise<Item[]> {
  const kept: Item[] = [];
  await forEachInSlices(items, (item) => {
    if (isItemAllowed(item)) {
      kept.push(item);
    }
  });
  return kept;
}

interface Row {
  queueName: string | null;
  topicName: string | null;
  policy: string | null;
  tags: Resource['tags'];
}

const queues = `select name as "queueName", null as "topicName", policy, tags
  from trunkline.queues where account_id = $1 and forwards_to is null`;
const topics = `select null, name, attributes ->> 'Policy', tags from trunkline.topics where account_id = $1`;

/** No queue's name contains a slash. */
export function keyOfTarget({ queueName, topicName }: Target): string {
  return queueName ?? `/${topicName}`;
}

export interface KeyViewer extends Viewer {
  /** Returns the queue or topic with its policy and tags. One that does not exist has neither. */
  resourceOf(target: Target): Resource;
}

/**
 * Finds out which queues and topics an access key may view, with one statement per database.
 *
 * @param targets the only ones that will be asked about; all of the key's account by default
 * @param forwarded stands in for the databases that are down
 */
export async function readViewer(
  databases: Databases,
  access: Access,
  targets?: readonly Target[],
  forwarded?: ForwardedQueues,
): Promise<KeyViewer> {
  const { accountId, accessKeyId } = access;
  const lists = await databases.queryAll(({ statements }) =>
    targets === undefined
      ? statements.run<Row>(`${queues} union all ${topics}`, [accountId])
      : statements.run<Row>(
          `${queues} and name = any ($2) union all ${topics} and name = any ($3)`,
          [
            accountId,
            targets.flatMap(({ queueName }) => queueName ?? []),
            targets.flatMap(({ topicName }) => topicName ?? []),
          ],
        ),
  );
  const toResource = ({ queueName, topicName, policy, tags }: Target & Partial<Row>): Resource => ({
    accountId,
    name: queueName ?? topicName ?? '',
    policy: policy ?? undefined,
    tags,
  });
  const mayView = (target: Target): boolean =>
    isAllowed(
      access,
      target.queueName === null ? 'sns:GetTopicAttributes' : 'GetQueueAttributes',
      toResource(target),
    );
  // If databases share a name, servers use the first one's.
  const found = new Map(
    lists.reverse().flatMap((rows) => rows.map((row) => [keyOfTarget(row), row])),
  );
  // A name that no database has is judged without a policy or tags, unless a database that is down might have it.
  const isComplete = lists.length === databases.all.length;
  for (const { queueName: name } of isComplete ? [] : (targets ?? [])) {
    const queue = name !== null && !found.has(name) && forwarded?.recall({ accountId, name });
    if (queue) {
      const { policy = null, tags } = queue;
      found.set(queue.name, { queueName: queue.name, topicName: null, policy, tags });
    }
  }
  const allowed = new Set((await keepAllowed([...found.values()], mayView)).map(keyOfTarget));
  return {
    accountId,
    accessKeyId,
    resourceOf: (target) => toResource(found.get(keyOfTarget(target)) ?? target),
    mayView: (target) =>
      found.has(keyOfTarget(target))
        ? allowed.has(keyOfTarget(target))
        : isComplete && mayView(target),
  };
}
