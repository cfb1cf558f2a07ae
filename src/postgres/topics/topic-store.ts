import { sql } from 'kysely';
import { SqsError } from '../../sqs/errors.ts';
import type { QueueAddress } from '../../sqs/queue-address.ts';
import type { StatementRunner } from '../statements/statement.ts';
import { QueueChanges } from '../stores/queue-changes.ts';

type Strings = Record<string, string>;

export interface TopicAddress {
  accountId: string;
  name: string;
}

export interface Topic extends TopicAddress {
  isFifo: boolean;
  /** Of a message, and of a batch. */
  maxSizeBytes: number;
  /** Only those that were set. */
  attributes: Strings;
  tags: Strings;
}

export interface Subscription {
  id: string;
  queueAccountId: string;
  queueName: string;
  /** As GetSubscriptionAttributes returns them. */
  attributes: Strings;
}

/** Who chose a subscription's queue, which determines the consent that deliveries need. See topics/consent.sql. */
export type Authority = 'policy' | 'open' | 'owner';

export interface NewSubscription {
  queueArn: string;
  attributes: Strings;
  authority: Authority;
  principal?: string;
}

export interface Page {
  after?: string | undefined;
  limit: number;
}

/** The topics and subscriptions of one database, which validates all input. An empty attribute value removes it. */
export class TopicStore {
  readonly #statements: StatementRunner;
  readonly #changes: QueueChanges;

  constructor(statements: StatementRunner) {
    this.#statements = statements;
    this.#changes = new QueueChanges(
      statements,
      () =>
        new SqsError('ServiceUnavailable', 'An open transaction has locked this topic. Try again.'),
    );
  }

  async findTopic(topic: TopicAddress): Promise<Topic | undefined> {
    return await this.#selectTopic(topic)
      .select(['account_id as accountId', 'name', 'is_fifo as isFifo', 'attributes', 'tags'])
      .select(sql`trunkline._topic_size_limit(attributes)`.as('maxSizeBytes'))
      .$castTo<Topic>()
      .executeTakeFirst();
  }

  /** Returns all attributes, including defaults. */
  async describeTopic({ accountId, name }: TopicAddress): Promise<Strings> {
    const [row] = await this.#statements.run<{ attributes: Strings }>(
      'select trunkline._describe_topic(topic) as attributes from trunkline._require_topic($1, $2) as topic',
      [accountId, name],
    );
    return row?.attributes ?? {};
  }

  /** In byte order, so that pages from several databases can be merged. */
  async listTopicNames(accountId: string, { after = '', limit }: Page): Promise<string[]> {
    const name = sql<string>`name collate "C"`;
    const rows = await this.#statements.typed
      .selectFrom('trunkline.topics')
      .select('name')
      .where('account_id', '=', accountId)
      .where(name, '>', after)
      .orderBy(name)
      .limit(limit)
      .execute();
    return rows.map((row) => row.name);
  }

  /** Returns false if the topic already existed. */
  async createTopic(topic: TopicAddress, attributes: Strings, tags: Strings): Promise<boolean> {
    return (await this.#change(topic, '_create_topic($1, $2, $3, $4)', attributes, tags)) === true;
  }

  async deleteTopic(topic: TopicAddress): Promise<void> {
    await this.#change(topic, '_delete_topic($1, $2)');
  }

  async setTopicAttributes(topic: TopicAddress, attributes: Strings): Promise<void> {
    await this.#change(topic, '_set_topic_attributes($1, $2, $3)', attributes);
  }

  async tagTopic(topic: TopicAddress, tags: Strings): Promise<void> {
    await this.#change(topic, '_tag_topic($1, $2, $3)', tags);
  }

  async untagTopic(topic: TopicAddress, keys: readonly string[]): Promise<void> {
    await this.#change(topic, '_untag_topic($1, $2, $3)', keys);
  }

  async addPermission(
    topic: TopicAddress,
    label: string,
    accountIds: readonly string[],
    actions: readonly string[],
  ): Promise<void> {
    await this.#change(
      topic,
      '_add_topic_permission($1, $2, $3, $4, $5)',
      label,
      accountIds,
      actions,
    );
  }

  async removePermission(topic: TopicAddress, label: string): Promise<void> {
    await this.#change(topic, '_remove_topic_permission($1, $2, $3)', label);
  }

  /** Returns the subscription's ID. */
  async subscribe(
    topic: TopicAddress,
    { queueArn, attributes, authority, principal }: NewSubscription,
  ): Promise<string> {
    const call = '_subscribe($1, $2, $3, $4, $5, $6)';
    return String(await this.#change(topic, call, queueArn, attributes, authority, principal));
  }

  async unsubscribe(id: string): Promise<void> {
    await this.#changes.run(id, '_unsubscribe($1)', [id]);
  }

  async setSubscriptionAttributes(
    id: string,
    attributes: Strings,
    authority: Authority,
  ): Promise<void> {
    await this.#changes.run(id, '_set_subscription_attributes($1, $2, $3)', [
      id,
      attributes,
      authority,
    ]);
  }

  async findSubscription(topic: TopicAddress, id: string): Promise<Subscription | undefined> {
    return await this.#selectSubscriptions(topic).where('id', '=', id).executeTakeFirst();
  }

  /** Lists the subscriptions of a topic, or of an account's queues, by ID. */
  async listSubscriptions(
    topicOrAccountId: TopicAddress | string,
    { after, limit }: Page,
  ): Promise<Subscription[]> {
    const query = this.#selectSubscriptions(topicOrAccountId).orderBy('id').limit(limit);
    return await (after === undefined ? query : query.where('id', '>', after)).execute();
  }

  /** Returns the subscribed queues and dead-letter queues that this database neither has nor forwards to. */
  async listUnreachableQueues(topic: TopicAddress): Promise<QueueAddress[]> {
    return await this.#statements.typed
      .selectFrom('trunkline.subscriptions')
      .crossJoinLateral(
        sql<{ name: string }>`unnest(array[queue_name, dead_letter_queue_name])`.as<'target'>(
          sql`target (name)`,
        ),
      )
      .leftJoin('trunkline.queues as queue', (join) =>
        join
          .onRef('queue.account_id', '=', 'queue_account_id')
          .onRef('queue.name', '=', 'target.name'),
      )
      .select(['queue_account_id as accountId', 'target.name'])
      .distinct()
      .where('topic_id', '=', this.#selectTopic(topic).select('id'))
      .where('target.name', 'is not', null)
      .where('queue.name', 'is', null)
      .execute();
  }

  #selectTopic({ accountId, name }: TopicAddress) {
    return this.#statements.typed
      .selectFrom('trunkline.topics')
      .where('account_id', '=', accountId)
      .where('name', '=', name);
  }

  #selectSubscriptions(topicOrAccountId: TopicAddress | string) {
    const query = this.#statements.typed
      .selectFrom('trunkline.subscriptions as subscription')
      .select(['id', 'queue_account_id as queueAccountId', 'queue_name as queueName'])
      .select(sql<Strings>`trunkline._describe_subscription(subscription)`.as('attributes'));
    return typeof topicOrAccountId === 'string'
      ? query.where('queue_account_id', '=', topicOrAccountId)
      : query.where('topic_id', '=', this.#selectTopic(topicOrAccountId).select('id'));
  }

  async #change(
    { accountId, name }: TopicAddress,
    call: string,
    ...values: unknown[]
  ): Promise<unknown> {
    return await this.#changes.run(`${accountId}/${name}`, call, [accountId, name, ...values]);
  }
}
