import type { Access, Resource } from '../../../access/access.ts';
import type { Databases } from '../../../engine/routing/databases.ts';
import type { Target, Viewer } from '../../viewer.ts';
import { isAllowed } from '../console-app.ts';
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
  /** A forwarding queue has a copy of its home's policy and tags. */
  isCopy: boolean;
}

const queues = `select
    name as "queueName", null as "topicName", policy, coalesce(home_columns -> 'tags', tags) as tags,
    forwards_to is not null as "isCopy"
  from trunkline.queues where account_id = $1 and (forwards_to is null or home_columns is not null)`;
const topics = `select null, name, attributes ->> 'Policy', tags, false from trunkline.topics where account_id = $1`;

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
 */
export async function readViewer(
  databases: Databases,
  access: Access,
  targets?: readonly Target[],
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
  // A name that no database has is judged without a policy or tags, unless a database that is down might have it.
  const isComplete = lists.length === databases.all.length;
  // If databases share a name, servers use the first one's. A copy stands in only for a home that may be down.
  const rows = lists.reverse().flat();
  const copies = isComplete ? [] : rows.filter(({ isCopy }) => isCopy);
  const homes = rows.filter(({ isCopy }) => !isCopy);
  const found = new Map([...copies, ...homes].map((row) => [keyOfTarget(row), row]));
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
