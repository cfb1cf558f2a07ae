import { type RawBuilder, sql } from 'kysely';
import type { Pool } from 'pg';
import { escapeC1Controls } from '../../sqs/text.ts';
import { typedDatabase } from '../statements/typed-database.ts';
import type { QueueId } from './queue-store.ts';

/** Messages may have several MiB. */
const readAtOnce = 100;

const errors = sql`nullif(trunkline._error_history(
  message.earlier_errors, message.last_error, message.last_error_at, message.last_error_attempt
)::text, '[]')::json`;

const toLine = (hasErrors: boolean): RawBuilder<string> => sql`json_strip_nulls(json_build_object(
  'MessageBody', message.body,
  'MessageAttributes', message.attributes,
  'MessageGroupId', message.group_id,
  'MessageDeduplicationId', case when queue.is_fifo then message.message_id end,
  'DelaySeconds', case
    when queue.is_fifo then null
    when trunkline._message_state(message, statement_timestamp()) = 'delayed'
      then ceil(extract(epoch from message.visible_at - statement_timestamp()))
    else 0
  end,
  'MessageSystemAttributes', case when message.trace_header is not null then
    json_build_object(
      'AWSTraceHeader', json_build_object('DataType', 'String', 'StringValue', message.trace_header)
    )
  end,
  'Errors', ${hasErrors ? errors : sql`null`}
))::text`;

const retainedSince = sql<Date>`statement_timestamp() - make_interval(secs => queue.message_retention_seconds)`;

interface ExportOptions {
  /** Only the messages with these values of `messages.id`. */
  ids?: readonly string[];
  /** Adds `Errors` to each message that has some. */
  hasErrors?: boolean;
}

/**
 * Yields the messages of a queue as lines of text, in the order in which they were sent. Each has the parameters of
 * SendMessage in JSON, but for the queue. Reads them in short statements, so that no snapshot stays open. What is sent
 * or deleted meanwhile may be in it or not. Messages that were sent more than five minutes apart may have the same
 * deduplication id, and an import would lose all but the first. So they get their message ids.
 */
export async function* exportMessages(
  pool: Pool,
  queueId: QueueId | undefined,
  { ids, hasErrors = false }: ExportOptions = {},
): AsyncGenerator<string[]> {
  const messages = typedDatabase(pool)
    .selectFrom('trunkline.messages as message')
    .innerJoin('trunkline.queues as queue', 'queue.id', 'message.queue_id')
    .select(['message.id', toLine(hasErrors).as('line')])
    .where('message.queue_id', '=', queueId ?? null)
    .where('message.sent_at', '>', retainedSince)
    .$if(ids !== undefined, (query) => query.where(sql<boolean>`message.id = any (${ids})`))
    .orderBy('message.id')
    .limit(readAtOnce);
  let lastId = '0';
  for (;;) {
    const rows = await messages.where('message.id', '>', lastId).execute();
    const last = rows.at(-1);
    if (last === undefined) {
      return;
    }
    lastId = last.id;
    yield rows.map(({ line }) => escapeC1Controls(line));
  }
}
