import type { QueueAddress } from '../../sqs/queue-address.ts';
import type { CheckedDatabase, Finding, Subject } from '../doctor/finding.ts';
import { listNames, maySee } from '../viewer.ts';

const about = 'subscriptions';
const maxNamed = 10;
const refusals = { queue_missing: 'does not exist', access_denied: 'denies access' };

interface SubscriptionHealth {
  label: string;
  topic: QueueAddress;
  queue: QueueAddress;
  isShown: boolean;
  /** Whether a client without an access key chose its queue or its dead-letter queue. */
  isAnonymous: boolean | null;
  refusal: 'queue_missing' | 'access_denied' | null;
  hasWiderDeduplication: boolean | null;
  sharesFifoQueue: boolean | null;
}

/** Finds subscriptions that fail, or whose FIFO queue can mistake distinct messages for duplicates. */
export async function checkSubscriptions(database: CheckedDatabase): Promise<Finding[]> {
  const all = await readHealth(
    database,
    database.config.access.rootKey === undefined ? null : true,
  );
  const findings = [
    ...describeBroken(all),
    ...describe(
      'notice',
      all.filter(({ hasWiderDeduplication }) => hasWiderDeduplication),
      'These topics deduplicate per message group, but their queues discard a repeated ID from any group',
      "Set the queues' DeduplicationScope to messageGroup.",
    ),
    ...describe(
      'notice',
      all.filter(({ sharesFifoQueue }) => sharesFifoQueue),
      'These topics share a FIFO queue, which discards a repeated deduplication ID from any of them',
      'Make sure that their IDs differ.',
    ),
  ];
  return findings.length > 0
    ? findings
    : [{ level: 'ok', about, text: `${all.length} checked, all active.` }];
}

/** Returns what to tell whoever creates the first access key: which subscriptions outlast it, and which fail. */
export async function reviewSubscriptionsWithKeys(database: CheckedDatabase): Promise<string[]> {
  const all = await readHealth(database, true);
  const kept = all.filter(({ isAnonymous, refusal }) => isAnonymous && refusal === null);
  const broken = describeBroken(all).map(
    ({ text }) => `Queue policies now apply to topics. ${text}`,
  );
  if (kept.length === 0) {
    return broken;
  }
  const summary =
    'These subscriptions were set up without an access key, and keep delivering. End any that you do not want with `trunkline topics unsubscribe`:';
  return [[summary, ...kept.map(({ label }) => label)].join('\n  '), ...broken];
}

/** @param hasKeys null to go by the keys that this database stores */
async function readHealth(
  { pool, viewer }: CheckedDatabase,
  hasKeys: true | null,
): Promise<SubscriptionHealth[]> {
  const { rows } = await pool.query<Omit<SubscriptionHealth, 'isShown'>>(
    `select
      format('%s/%s → %s', topic.account_id, topic.name, subscription.queue_name) as label,
      json_build_object('accountId', topic.account_id, 'name', topic.name) as topic,
      json_build_object('accountId', subscription.queue_account_id, 'name', subscription.queue_name) as queue,
      trunkline._queue_refusal(queue, topic, subscription.authority, $1) as refusal,
      'open' in (subscription.authority, subscription.dead_letter_authority) as "isAnonymous",
      queue.is_fifo
        and topic.attributes ->> 'FifoThroughputScope' = 'MessageGroup'
        and coalesce(queue.home_columns ->> 'deduplication_scope', queue.deduplication_scope) = 'queue'
        as "hasWiderDeduplication",
      queue.is_fifo and count(*) over (partition by queue.id) > 1 as "sharesFifoQueue"
    from trunkline.subscriptions as subscription
    join trunkline.topics as topic on topic.id = subscription.topic_id
    left join trunkline.queues as queue
      on queue.account_id = subscription.queue_account_id and queue.name = subscription.queue_name
    order by label`,
    [hasKeys],
  );
  return rows.map((row) => ({
    ...row,
    isShown: maySee(viewer, 'topic', row.topic) && maySee(viewer, 'queue', row.queue),
  }));
}

function describeBroken(all: readonly SubscriptionHealth[]): Finding[] {
  return describe(
    'problem',
    all.filter(({ refusal }) => refusal !== null),
    'These subscriptions cannot deliver',
    "Without a dead-letter queue, their messages are dropped over HTTP and rejected in SQL. Recreate or unsubscribe a missing queue. To grant access, allow the topic in the queue's policy or run `trunkline topics subscribe`.",
  );
}

function describe(
  level: Finding['level'],
  found: readonly SubscriptionHealth[],
  summary: string,
  advice: string,
): Finding[] {
  const total = found.length;
  const shown = found.filter(({ isShown }) => isShown).slice(0, maxNamed);
  const names = shown.map(({ label, refusal }) => (refusal ? `${label} (${refusal})` : label));
  const subjects = shown.map(
    ({ topic, queue, refusal }): Subject => ({
      kind: 'topic',
      ...topic,
      detail: `The queue ${queue.name} ${refusal ? refusals[refusal] : 'is subscribed'}.`,
    }),
  );
  const text = `${summary}: ${listNames(names, total)}. ${advice}`;
  return total > 0 ? [{ level, about, text, list: { summary, subjects, total, advice } }] : [];
}
