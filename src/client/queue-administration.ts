import { call } from './call.ts';
import type { TransactionLike } from './database.ts';
import type { Executor } from './executor.ts';
import { toMessageIdsJson } from './message-ids.ts';
import { requireBetween } from './number-range.ts';
import { type QueueAttributes, toAttributesJson } from './queue-attributes.ts';
import type {
  AddPermissionRequest,
  CreateQueueRequest,
  ListQueuesRequest,
  QueueRequest,
  RemovePermissionRequest,
  ReplayMessagesRequest,
  ReplayResult,
  SetArchiveRetentionRequest,
  SetQueueAttributesRequest,
  TagQueueRequest,
  UntagQueueRequest,
} from './requests.ts';
import { statements } from './statements.ts';

/** What the library does with queues, apart from their messages. */
export abstract class QueueAdministration {
  /** Creates a queue, unless it exists with these attributes. Returns whether it created it. */
  async createQueue(
    { queueName, attributes = {}, tags = {} }: CreateQueueRequest,
    transaction?: TransactionLike,
  ): Promise<boolean> {
    const [isNew] = await call<boolean>(this.executor(transaction), statements.createQueue, [
      queueName,
      toAttributesJson(attributes),
      JSON.stringify(tags),
    ]);
    return isNew === true;
  }

  /** Deletes a queue with all its messages. */
  async deleteQueue({ queueName }: QueueRequest, transaction?: TransactionLike): Promise<void> {
    await call(this.executor(transaction), statements.deleteQueue, [queueName]);
  }

  /** Removes all messages of a queue, at most once in 60 seconds. */
  async purgeQueue({ queueName }: QueueRequest, transaction?: TransactionLike): Promise<void> {
    await call(this.executor(transaction), statements.purgeQueue, [queueName]);
  }

  /** Makes receives return nothing. Retention keeps running. Returns false if the queue was already paused. */
  async pauseQueue({ queueName }: QueueRequest, transaction?: TransactionLike): Promise<boolean> {
    const executor = this.executor(transaction);
    const [isChanged] = await call<boolean>(executor, statements.pauseQueue, [queueName]);
    return isChanged === true;
  }

  /** Ends a pause. Returns false if the queue was not paused. */
  async resumeQueue({ queueName }: QueueRequest, transaction?: TransactionLike): Promise<boolean> {
    const executor = this.executor(transaction);
    const [isChanged] = await call<boolean>(executor, statements.resumeQueue, [queueName]);
    return isChanged === true;
  }

  /** Returns the names of queues that begin with a prefix, in order. */
  async listQueues(
    { queueNamePrefix = '' }: ListQueuesRequest = {},
    transaction?: TransactionLike,
  ): Promise<string[]> {
    return await call<string>(this.executor(transaction), statements.listQueues, [queueNamePrefix]);
  }

  /** Returns all attributes of a queue, message counts included. */
  async getQueueAttributes(
    { queueName }: QueueRequest,
    transaction?: TransactionLike,
  ): Promise<QueueAttributes> {
    const [attributes] = await call<QueueAttributes>(
      this.executor(transaction),
      statements.getQueueAttributes,
      [queueName],
    );
    return attributes ?? {};
  }

  /** Sets the given attributes; others keep their values. */
  async setQueueAttributes(
    { queueName, attributes }: SetQueueAttributesRequest,
    transaction?: TransactionLike,
  ): Promise<void> {
    await call(this.executor(transaction), statements.setQueueAttributes, [
      queueName,
      toAttributesJson(attributes),
    ]);
  }

  /** Sets how long the queue keeps deleted, discarded and expired messages. */
  async setArchiveRetention(
    { queueName, retentionSeconds }: SetArchiveRetentionRequest,
    transaction?: TransactionLike,
  ): Promise<void> {
    await call(this.executor(transaction), statements.setArchiveRetention, [
      queueName,
      String(requireBetween('retentionSeconds', retentionSeconds, 0, Number.MAX_SAFE_INTEGER)),
    ]);
  }

  /** Sends copies of archived messages, in their original order. Returns a result for each distinct ID. */
  async replayMessages(
    { queueName, messageIds }: ReplayMessagesRequest,
    transaction?: TransactionLike,
  ): Promise<ReplayResult[]> {
    const rows = await call<{
      message_id: string;
      outcome: ReplayResult['outcome'];
      new_message_id: string | null;
    }>(this.executor(transaction), statements.replayMessages, [
      queueName,
      toMessageIdsJson(messageIds),
    ]);
    return rows.map((row) => ({
      messageId: row.message_id,
      outcome: row.outcome,
      newMessageId: row.new_message_id ?? undefined,
    }));
  }

  /** Returns the names of the queues whose redrive policy names the queue, in order. */
  async listDeadLetterSourceQueues(
    { queueName }: QueueRequest,
    transaction?: TransactionLike,
  ): Promise<string[]> {
    return await call<string>(this.executor(transaction), statements.listDeadLetterSourceQueues, [
      queueName,
    ]);
  }

  /** Adds tags, in place of those with the same keys. */
  async tagQueue(
    { queueName, tags }: TagQueueRequest,
    transaction?: TransactionLike,
  ): Promise<void> {
    await call(this.executor(transaction), statements.tagQueue, [queueName, JSON.stringify(tags)]);
  }

  /** Removes the tags with these keys. Keys that the queue does not have are ignored. */
  async untagQueue(
    { queueName, tagKeys }: UntagQueueRequest,
    transaction?: TransactionLike,
  ): Promise<void> {
    await call(this.executor(transaction), statements.untagQueue, [
      queueName,
      JSON.stringify(tagKeys),
    ]);
  }

  async listQueueTags(
    { queueName }: QueueRequest,
    transaction?: TransactionLike,
  ): Promise<Record<string, string>> {
    const [tags] = await call<Record<string, string>>(
      this.executor(transaction),
      statements.listQueueTags,
      [queueName],
    );
    return tags ?? {};
  }

  /** Adds a statement to the queue's policy: these accounts may use these actions. */
  async addPermission(
    { queueName, label, awsAccountIds, actions }: AddPermissionRequest,
    transaction?: TransactionLike,
  ): Promise<void> {
    await call(this.executor(transaction), statements.addPermission, [
      queueName,
      label,
      JSON.stringify(awsAccountIds),
      JSON.stringify(actions),
    ]);
  }

  /** Removes the statement with this label from the queue's policy. */
  async removePermission(
    { queueName, label }: RemovePermissionRequest,
    transaction?: TransactionLike,
  ): Promise<void> {
    await call(this.executor(transaction), statements.removePermission, [queueName, label]);
  }

  protected abstract executor(transaction: TransactionLike | undefined): Executor;
}
