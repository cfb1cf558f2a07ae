import { onlyResult, toParameter } from '../../core/call.ts';
import { TrunklineError } from '../../core/errors/error.ts';
import { toStoredAttributes } from '../../core/messages/message-attributes.ts';
import { asChange, asSend } from '../../core/rollback-guard.ts';
import type { MessageToSend } from '../requests/requests.ts';
import type {
  CreateTopicRequest,
  MatchesFilterPolicyRequest,
  MessageToPublish,
  PublishBatchRequest,
  PublishedMessage,
  PublishRequest,
  SetSubscriptionAttributesRequest,
  SetTopicAttributesRequest,
  SubscribeRequest,
  Subscription,
  SubscriptionRequest,
  TagTopicRequest,
  TopicRequest,
  UntagTopicRequest,
} from '../requests/topics/requests.ts';
import { statements } from '../requests/topics/statements.ts';
import type { Tracing } from '../requests/tracing.ts';
import {
  type Named,
  type Outgoing,
  type TopicTarget,
  type ToTopic,
  withPlainMessages,
} from '../typed/outgoing.ts';
import { checkRequest, readRequest } from './check-request.ts';
import { KeyedMessages } from './keyed-messages.ts';

/** The library's methods for topics and subscriptions. */
export abstract class Topics<Transaction> extends KeyedMessages<Transaction> {
  readonly #tracing: Tracing | undefined;

  constructor(tracing: Tracing | undefined) {
    super(tracing);
    this.#tracing = tracing;
  }

  /**
   * Stores a message in every matching queue, or in none.
   *
   * @throws {TrunklineError} with the code `DeliveryFailed` if neither a queue nor its subscription's dead-letter queue
   *   can take the message
   */
  async publish<Topic extends TopicTarget = string>(
    request: ToTopic<PublishRequest, Topic>,
    transaction?: Transaction,
  ): Promise<PublishedMessage> {
    checkRequest('publish', request, transaction);
    const { topicName, ...entry } = request;
    const batch = { topicName, entries: [entry] } as unknown as PublishBatchRequest;
    return onlyResult(await this.publishBatch(batch, transaction));
  }

  /** Publishes any number of messages in one statement, all or none. Returns their results in order. */
  async publishBatch<Topic extends TopicTarget = string>(
    request: ToTopic<PublishBatchRequest, Topic>,
    transaction?: Transaction,
  ): Promise<PublishedMessage[]> {
    checkRequest('publishBatch', request, transaction);
    const { topicName, entries } = request;
    return await withPlainMessages(
      topicName,
      'message',
      entries,
      (name, messages: readonly MessageToPublish[]) => this.#publish(name, messages, transaction),
    );
  }

  async #publish(
    topicName: string,
    entries: readonly MessageToPublish[],
    transaction: Transaction | undefined,
  ): Promise<PublishedMessage[]> {
    if (entries.length === 0) {
      return [];
    }
    const publish = async (traced: readonly MessageToSend[]): Promise<PublishedMessage[]> => {
      const rows = traced.map((message, index) => ({
        message: message.messageBody,
        subject: entries[index]?.subject,
        attributes: toStoredAttributes(message.messageAttributes),
        group_id: message.messageGroupId,
        deduplication_id: message.messageDeduplicationId,
        trace_header: message.traceHeader,
        structure: entries[index]?.messageStructure,
      }));
      const published = await this.call<{ message_id: string; sequence_number: string | null }>(
        statements.publish,
        asSend(toTopicParameters(topicName, rows)),
        transaction,
      );
      return published.map((row) => ({
        messageId: row.message_id,
        sequenceNumber: row.sequence_number ?? undefined,
      }));
    };
    const messages = entries.map((entry) => ({ ...entry, messageBody: entry.message }));
    return await (this.#tracing?.send(topicName, messages, publish) ?? publish(messages));
  }

  /** Creates a topic, unless it exists with these attributes and tags. Returns whether it created one. */
  async createTopic(
    request: Named<CreateTopicRequest>,
    transaction?: Transaction,
  ): Promise<boolean> {
    const { topicName, attributes, tags } = readRequest('createTopic', request, transaction);
    return await this.callForValue(
      statements.createTopic,
      asChange(toTopicParameters(topicName, attributes, tags)),
      transaction,
    );
  }

  /** Deletes a topic and its subscriptions. Returns whether it existed. */
  async deleteTopic(request: Named<TopicRequest>, transaction?: Transaction): Promise<boolean> {
    const { topicName } = readRequest('deleteTopic', request, transaction);
    return await this.callForValue(
      statements.deleteTopic,
      asChange(toTopicParameters(topicName)),
      transaction,
    );
  }

  /** Returns the names of the topics that the caller may use, in order. */
  async listTopics(
    request: Record<string, never> = {},
    transaction?: Transaction,
  ): Promise<string[]> {
    checkRequest('listTopics', request, transaction);
    return await this.call(statements.listTopics, [], transaction);
  }

  async getTopicAttributes(
    request: Named<TopicRequest>,
    transaction?: Transaction,
  ): Promise<Record<string, string>> {
    const { topicName } = readRequest('getTopicAttributes', request, transaction);
    return await this.callForValue(
      statements.getTopicAttributes,
      toTopicParameters(topicName),
      transaction,
    );
  }

  /** Sets the given attributes and keeps the others. */
  async setTopicAttributes(
    request: Named<SetTopicAttributesRequest>,
    transaction?: Transaction,
  ): Promise<void> {
    const { topicName, attributes } = readRequest('setTopicAttributes', request, transaction);
    await this.call(
      statements.setTopicAttributes,
      asChange(toTopicParameters(topicName, attributes)),
      transaction,
    );
  }

  async tagTopic(request: Named<TagTopicRequest>, transaction?: Transaction): Promise<void> {
    const { topicName, tags } = readRequest('tagTopic', request, transaction);
    await this.call(statements.tagTopic, asChange(toTopicParameters(topicName, tags)), transaction);
  }

  async untagTopic(request: Named<UntagTopicRequest>, transaction?: Transaction): Promise<void> {
    const { topicName, tagKeys } = readRequest('untagTopic', request, transaction);
    await this.call(
      statements.untagTopic,
      asChange(toTopicParameters(topicName, tagKeys)),
      transaction,
    );
  }

  async listTopicTags(
    request: Named<TopicRequest>,
    transaction?: Transaction,
  ): Promise<Record<string, string>> {
    const { topicName } = readRequest('listTopicTags', request, transaction);
    return await this.callForValue(
      statements.listTopicTags,
      toTopicParameters(topicName),
      transaction,
    );
  }

  /** Subscribes a queue, unless it is subscribed with these attributes. Returns the subscription's ARN. */
  async subscribe(request: Named<SubscribeRequest>, transaction?: Transaction): Promise<string> {
    const { topicName, queueName, attributes } = readRequest('subscribe', request, transaction);
    return await this.callForValue(
      statements.subscribe,
      asChange(toTopicParameters(topicName, queueName, attributes)),
      transaction,
    );
  }

  /** Returns whether the queue was subscribed. */
  async unsubscribe(
    request: Named<SubscriptionRequest>,
    transaction?: Transaction,
  ): Promise<boolean> {
    const { topicName, queueName } = readRequest('unsubscribe', request, transaction);
    return await this.callForValue(
      statements.unsubscribe,
      asChange(toTopicParameters(topicName, queueName)),
      transaction,
    );
  }

  /** Sets the given attributes and keeps the others. */
  async setSubscriptionAttributes(
    request: Named<SetSubscriptionAttributesRequest>,
    transaction?: Transaction,
  ): Promise<void> {
    const { topicName, queueName, attributes } = readRequest(
      'setSubscriptionAttributes',
      request,
      transaction,
    );
    await this.call(
      statements.setSubscriptionAttributes,
      asChange(toTopicParameters(topicName, queueName, attributes)),
      transaction,
    );
  }

  async listSubscriptions(
    request: Named<TopicRequest>,
    transaction?: Transaction,
  ): Promise<Subscription[]> {
    const { topicName } = readRequest('listSubscriptions', request, transaction);
    return await this.call(statements.listSubscriptions, toTopicParameters(topicName), transaction);
  }

  /** Returns whether a subscription with this filter policy would get the message. */
  async matchesFilterPolicy(
    request: Outgoing<MatchesFilterPolicyRequest, string>,
    transaction?: Transaction,
  ): Promise<boolean> {
    checkRequest('matchesFilterPolicy', request, transaction);
    const { filterPolicy, message, messageAttributes, filterPolicyScope } = request;
    return await this.callForValue(
      statements.matchesFilterPolicy,
      toTopicParameters(
        filterPolicy,
        message,
        toStoredAttributes(messageAttributes),
        filterPolicyScope,
      ),
      transaction,
    );
  }
}

/** JSON.stringify escapes NUL and unpaired surrogates, neither of which PostgreSQL can store. */
const unstorable = /(?<!\\)(?:\\\\)*\\u(?:0000|d[89a-f])/;

/** Returns a statement's parameters, or throws the error of SNS for a string that cannot be stored. */
function toTopicParameters(...values: unknown[]): (string | null)[] {
  return values.map((value) => {
    const parameter = toParameter(value);
    const json = typeof value === 'string' ? JSON.stringify(value) : parameter;
    if (json?.includes('\\u') && unstorable.test(json)) {
      throw new TrunklineError(
        'InvalidParameter',
        'Invalid parameter: A string contains U+0000 or an unpaired surrogate.',
      );
    }
    return parameter;
  });
}
