import { type RawBuilder, sql } from 'kysely';
import type { Resource } from '../../access/access.ts';
import type { Databases } from '../../engine/routing/databases.ts';
import type { LocatedTopic } from '../../engine/topics/topics.ts';
import { keepAllowed } from '../console/access/visibility.ts';
import type { FailedDelivery, SubscriptionSummary, TopicDetails, TopicSummary } from './shapes.ts';

const shownFailures = 50;

function isoTime(column: string): RawBuilder<string> {
  return sql`to_char(${sql.ref(column)} at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')`;
}

/** Lists the topics of all reachable databases, those with the most failed deliveries first. */
export async function listTopics(
  databases: Databases,
  { accountId, prefix, limit }: { accountId: string; prefix: string; limit?: number },
  isVisible?: (topic: Resource) => boolean,
): Promise<TopicSummary[]> {
  const lists = await databases.queryAll(({ statements }) =>
    statements.typed
      .selectFrom('trunkline.topic_overview as overview')
      .innerJoin('trunkline.topics as topic', (join) =>
        join.onRef('topic.account_id', '=', 'overview.account_id').onRef('name', '=', 'topic_name'),
      )
      .select(({ cast }) => [
        'topic_name as topicName',
        'topic.is_fifo as isFifo',
        'tags',
        sql`attributes ->> 'Policy'`.as('policy'),
        cast('subscriptions', 'integer').as('subscriptions'),
        cast('failed_deliveries', 'integer').as('failedDeliveries'),
        isoTime('last_failed_at').as('lastFailedAt'),
      ])
      .where('topic.account_id', '=', accountId)
      .where(({ fn, val }) => fn('starts_with', ['topic_name', val(prefix)]))
      .orderBy('failed_deliveries', 'desc')
      .orderBy('topic_name', (order) => order.collate('C'))
      // Topics that the caller may not view must not use up the limit.
      .limit((isVisible ? undefined : limit) ?? null)
      .$castTo<TopicSummary & { policy: string | null; tags: Resource['tags'] }>()
      .execute(),
  );
  // If databases share a name, servers use the first one's topic.
  const byName = new Map(
    lists
      .flat()
      .reverse()
      .map((topic) => [topic.topicName, topic]),
  );
  const visible = await keepAllowed(
    [...byName.values()],
    ({ topicName: name, policy, tags }) =>
      isVisible?.({ accountId, name, policy: policy ?? undefined, tags }) ?? true,
  );
  return visible
    .map(({ policy: _policy, tags: _tags, ...topic }) => topic)
    .sort((a, b) => b.failedDeliveries - a.failedDeliveries || (a.topicName < b.topicName ? -1 : 1))
    .slice(0, limit);
}

/** Returns a topic's subscriptions, broken ones first, and its latest failed deliveries. */
export async function readTopicDetails(
  { accountId, name, home }: LocatedTopic,
  subscriptionLimit?: number,
): Promise<TopicDetails> {
  const queues = [
    'queue_account_id as queueAccountId',
    'queue_name as queueName',
    'dead_letter_queue_name as deadLetterQueueName',
  ] as const;
  const subscriptions = await home.statements.typed
    .selectFrom('trunkline.topic_subscriptions')
    .select(({ cast }) => [
      ...queues,
      'subscription_arn as subscriptionArn',
      'raw_message_delivery as rawMessageDelivery',
      cast('filter_policy', 'text').as('filterPolicy'),
      'filter_policy_scope as filterPolicyScope',
      'status',
    ])
    .where('account_id', '=', accountId)
    .where('topic_name', '=', name)
    .orderBy(sql`status = 'active'`)
    .orderBy('queue_name')
    .limit(subscriptionLimit ?? null)
    .$castTo<SubscriptionSummary>()
    .execute();
  const failedDeliveries = await home.statements.typed
    .selectFrom('trunkline.failed_deliveries')
    .select([...queues, isoTime('failed_at').as('failedAt'), 'message_id as messageId', 'reason'])
    .where('account_id', '=', accountId)
    .where('topic_name', '=', name)
    .orderBy('failed_at', 'desc')
    .limit(shownFailures + 1)
    .$castTo<FailedDelivery>()
    .execute();
  return {
    subscriptions,
    failedDeliveries: failedDeliveries.slice(0, shownFailures),
    hasMoreFailedDeliveries: failedDeliveries.length > shownFailures,
  };
}
