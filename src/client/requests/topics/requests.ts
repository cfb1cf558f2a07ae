import type { MessageAttributeValues } from '../../../core/messages/message-attributes.ts';
import type { Priority } from '../../../core/messages/priority.ts';

export interface TopicRequest {
  topicName: string;
}

/** Names and values are those of SNS. */
export interface SettableTopicAttributes {
  DisplayName?: string;
  /** A policy document in JSON, which applies to HTTP clients. */
  Policy?: string;
  /** Bytes, 1,024 to 1,048,576; 262,144 by default. */
  MaximumMessageSize?: number;
  ContentBasedDeduplication?: boolean;
  FifoThroughputScope?: 'Topic' | 'MessageGroup';
}

export interface CreateTopicRequest extends TopicRequest {
  /** A FIFO topic's name ends with `.fifo`. */
  attributes?: (SettableTopicAttributes & { FifoTopic?: boolean }) | undefined;
  tags?: Readonly<Record<string, string>> | undefined;
}

export interface SetTopicAttributesRequest extends TopicRequest {
  attributes: SettableTopicAttributes;
}

export interface TagTopicRequest extends TopicRequest {
  tags: Readonly<Record<string, string>>;
}

export interface UntagTopicRequest extends TopicRequest {
  tagKeys: readonly string[];
}

/** Names and values are those of SNS. An empty string removes a policy. */
export interface SettableSubscriptionAttributes {
  RawMessageDelivery?: boolean;
  FilterPolicy?: object | string;
  FilterPolicyScope?: 'MessageAttributes' | 'MessageBody';
  RedrivePolicy?: { deadLetterTargetArn: string } | '';
}

export interface SubscriptionRequest extends TopicRequest {
  /** A name, or an ARN for a queue in another account. */
  queueName: string;
}

export interface SubscribeRequest extends SubscriptionRequest {
  attributes?: SettableSubscriptionAttributes | undefined;
}

export interface SetSubscriptionAttributesRequest extends SubscriptionRequest {
  attributes: SettableSubscriptionAttributes;
}

export interface Subscription {
  subscriptionArn: string;
  queueName: string;
  /** As returned by GetSubscriptionAttributes. */
  attributes: Record<string, string>;
}

export interface MessageToPublish {
  message: string;
  /** Delivered only in envelopes. */
  subject?: string | undefined;
  messageAttributes?: MessageAttributeValues | undefined;
  /** The priority of the copies in standard queues. 1 and 2 are sent as the attribute `Trunkline.Priority`. */
  priority?: Priority | undefined;
  /** Required for FIFO topics. */
  messageGroupId?: string | undefined;
  messageDeduplicationId?: string | undefined;
  /** AWSTraceHeader. */
  traceHeader?: string | undefined;
  /** With `json`, queues get the member `sqs` or `default` of the message. Any other value means plain text. */
  messageStructure?: string | undefined;
}

export interface PublishRequest extends TopicRequest, MessageToPublish {}

export interface PublishBatchRequest extends TopicRequest {
  entries: readonly MessageToPublish[];
}

export interface PublishedMessage {
  messageId: string;
  /** Set for FIFO topics. */
  sequenceNumber: string | undefined;
}

export interface MatchesFilterPolicyRequest
  extends Pick<MessageToPublish, 'message' | 'messageAttributes'> {
  filterPolicy: object | string;
  filterPolicyScope?: SettableSubscriptionAttributes['FilterPolicyScope'];
}
