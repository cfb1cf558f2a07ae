import type { StatementRunner } from '../../postgres/statements/statement.ts';
import type { Queue } from '../../postgres/stores/queue-store.ts';
import { invalidParameter } from '../../sqs/errors.ts';
import type { Message, Messages } from './shapes.ts';

export interface MessageQuery {
  state?: Message['state'];
  newest: boolean;
  group?: string;
  /** A message id, a sequence number, or the key of a message. */
  id?: string;
  limit: number;
}

/** How many messages are looked at from each end of a queue, to find one by what no index has. */
const examined = 20_000;

/** Bodies may have several MiB each. */
const maxBytes = 16 * 1024 * 1024;

/** As trunkline._sequence_number makes them. */
const sequenceNumberOffset = 10_000_000_000_000_000_000n;

/** Of a bigint. */
const highestKey = 2n ** 63n - 1n;

const mustBeId = 'Must be a message id or a sequence number.';

interface Row {
  was_searched_whole: boolean;
  /** Null when no message was found. */
  id: string | null;
  message_id: string;
  state: Message['state'];
  body: string;
  attributes: Message['messageAttributes'] | null;
  sent_at: Date;
  visible_at: Date;
  first_received_at: Date | null;
  receive_count: number;
  sender_id: string;
  group_id: string | null;
  deduplication_id: string | null;
  sequence_number: string | null;
  dead_letter_source_arn: string | null;
  receive_count_on_arrival: number | null;
}

/**
 * Returns stored messages without receiving them, as far as their bodies have 16 MiB together.
 *
 * @throws {SqsError} InvalidParameterValue for what is no id
 */
export async function readMessages(
  statements: StatementRunner,
  queue: Queue,
  query: MessageQuery,
): Promise<Messages> {
  const { choice, values } = chooseMessages(query);
  const rows = await statements.run<Row>(
    `select
      chosen.was_searched_whole,
      shown.*,
      case when shown.dead_letter_source_arn is not null then (
        select stored.receive_count_on_arrival
        from trunkline.messages as stored
        where stored.queue_id = queue.id and stored.id = shown.id
      ) end as receive_count_on_arrival
    from trunkline._require_queue($1) as queue
    cross join lateral (${choice}) as chosen
    left join lateral trunkline._show_messages(queue, chosen.ids, $2, statement_timestamp()) as shown on true`,
    [queue.id, maxBytes, ...values],
  );
  return {
    messages: rows.flatMap((row) => (row.id === null ? [] : [toMessage(row, row.id)])),
    wasSearchedWhole: rows.every((row) => row.was_searched_whole),
  };
}

/** Returns a query for the ids of messages, with its values from the third on. */
function chooseMessages({ state, newest, group, id, limit }: MessageQuery): {
  choice: string;
  values: unknown[];
} {
  if (id !== undefined && /^\d{1,20}$/.test(id)) {
    const number = BigInt(id);
    const key = number < sequenceNumberOffset ? number : number - sequenceNumberOffset;
    if (key > highestKey) {
      throw invalidParameter(id, 'id', mustBeId);
    }
    return {
      choice: 'select array[$3::bigint] as ids, true as was_searched_whole',
      values: [String(key)],
    };
  }
  if (id !== undefined && !/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(id)) {
    throw invalidParameter(id, 'id', mustBeId);
  }
  if (id === undefined && group === undefined) {
    return {
      choice:
        'select trunkline._peek_ids(queue, $3, $4, $5, statement_timestamp()) as ids, true as was_searched_whole',
      values: [state, newest, limit],
    };
  }
  return {
    choice:
      'select * from trunkline._search_ids(queue, $3, $4, $5, $6, $7, $8, statement_timestamp())',
    values: [id, group, state, newest, limit, examined],
  };
}

function toMessage(row: Row, id: string): Message {
  return {
    id,
    messageId: row.message_id,
    state: row.state,
    body: row.body,
    messageAttributes: row.attributes ?? {},
    sentAt: row.sent_at.toISOString(),
    visibleAt: row.visible_at.toISOString(),
    firstReceivedAt: row.first_received_at?.toISOString() ?? null,
    receiveCount: row.receive_count,
    senderId: row.sender_id,
    messageGroupId: row.group_id,
    messageDeduplicationId: row.deduplication_id,
    sequenceNumber: row.sequence_number,
    deadLetterQueueSourceArn: row.dead_letter_source_arn,
    receiveCountOnArrival: row.receive_count_on_arrival ?? 0,
  };
}
