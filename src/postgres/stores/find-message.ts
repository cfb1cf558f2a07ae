import type { StoredMessage } from '../../core/messages/message-search.ts';
import type { StatementRunner } from '../statements/statement.ts';

interface MessageSearchResult {
  /** Where the message is now. It is in that queue's archive if `isArchived` is true. */
  found: {
    accountId: string;
    queueName: string;
    state: StoredMessage['state'];
    isRetrying: boolean;
    isArchived: boolean;
    receiveCount: number;
    deadLetterSource: string | null;
  } | null;
  /** False if the ID is from before 0.8.0 and the database has too many messages to read them all. */
  isComplete: boolean;
}

/** Finds a message by its ID in any queue or archive of one database. The caller checks who may see that queue. */
export async function findMessage(
  statements: StatementRunner,
  messageId: string,
): Promise<MessageSearchResult> {
  const [result] = await statements.run<MessageSearchResult>(
    `select
      case when (message).id is not null then json_build_object(
        'accountId', (message).account_id,
        'queueName', (message).queue_name,
        'state', (message).state,
        'isRetrying', (message).retry_at is not null,
        'isArchived', (message).archived_at is not null,
        'receiveCount', (message).receive_count,
        'deadLetterSource', (message).dead_letter_source
      ) end as found,
      is_complete as "isComplete"
    from trunkline._parse_message_id($1) as message_id
    cross join lateral trunkline._search_all_queues(message_id)
    where message_id is not null`,
    [messageId.replaceAll('\0', '?')],
  );
  return result ?? { found: null, isComplete: true };
}
