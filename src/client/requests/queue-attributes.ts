/** Attributes that can be set. Names and values are those of SQS. */
export interface SettableQueueAttributes {
  /** Seconds, 0 to 43 200. */
  VisibilityTimeout?: number;
  /** Seconds, up to 900 or three quarters of the retention, whichever is longer. */
  DelaySeconds?: number;
  /** Bytes, 1 024 to 1 048 576. */
  MaximumMessageSize?: number;
  /** Seconds, 60 to 315 360 000, which is ten years and the default. */
  MessageRetentionPeriod?: number;
  /** Seconds, 0 to 20: how long a receive over HTTP waits if it has no WaitTimeSeconds. */
  ReceiveMessageWaitTimeSeconds?: number;
  RedrivePolicy?: { deadLetterTargetArn: string; maxReceiveCount: number } | '';
  RedriveAllowPolicy?:
    | {
        redrivePermission: 'allowAll' | 'denyAll' | 'byQueue';
        sourceQueueArns?: readonly string[];
      }
    | '';
  /** A policy document in JSON. */
  Policy?: string;
  ContentBasedDeduplication?: boolean;
  DeduplicationScope?: 'queue' | 'messageGroup';
  FifoThroughputLimit?: 'perQueue' | 'perMessageGroupId';
  SqsManagedSseEnabled?: boolean;
  KmsMasterKeyId?: string;
  KmsDataKeyReusePeriodSeconds?: number;
}

/** Attributes of a new queue. A FIFO queue's name ends with `.fifo`. */
export interface NewQueueAttributes extends SettableQueueAttributes {
  FifoQueue?: boolean;
}

/** All attributes of a queue, as the texts that SQS returns. Those without a value are absent. */
export type QueueAttributes = Partial<
  Record<
    | keyof NewQueueAttributes
    | 'QueueArn'
    | 'CreatedTimestamp'
    | 'LastModifiedTimestamp'
    | 'ApproximateNumberOfMessages'
    | 'ApproximateNumberOfMessagesNotVisible'
    | 'ApproximateNumberOfMessagesDelayed',
    string
  >
>;

/** Returns attributes in JSON, as the database accepts them. Objects become JSON texts, as in SQS. */
export function toAttributesJson(attributes: NewQueueAttributes): string {
  return JSON.stringify(
    Object.fromEntries(
      Object.entries(attributes).map(([name, value]) => [
        name,
        typeof value === 'object' ? JSON.stringify(value) : value,
      ]),
    ),
  );
}
