import type { Pool } from 'pg';
import { fromStoredAttributes } from '../core/messages/message-attributes.ts';
import type { LoggedMessage } from './types.ts';

/** Only test databases have this trigger. It sees every way into a queue, and rolls back with the send. */
export const installSentLog = `
  create table trunkline_testing.sent (
    position bigint generated always as identity,
    queue_name text,
    message_id uuid,
    message jsonb not null,
    primary key (queue_name, message_id)
  );
  create function trunkline_testing.log_message() returns trigger
  language plpgsql security definer set search_path = pg_catalog, pg_temp
  as $$
  begin
    -- The copy of a keyed message has taken the ID of its original.
    if new.message_id <> old.message_id then
      delete from trunkline_testing.sent where message_id = old.message_id;
    end if;
    insert into trunkline_testing.sent (queue_name, message_id, message)
    select queue.name, new.message_id, to_jsonb(new) from trunkline.queues as queue where queue.id = new.queue_id
    on conflict (queue_name, message_id) do update set message = excluded.message;
    return null;
  end
  $$;
  create trigger log_message after insert or update of queue_id, body, message_id on trunkline.messages
  for each row execute function trunkline_testing.log_message()`;

export const clearSentLog = 'delete from trunkline_testing.sent';

export async function readSentLog(pool: Pool, queueName?: string): Promise<LoggedMessage[]> {
  // As text, because the application may have replaced pg's type parsers.
  const { rows } = await pool.query<{ queue_name: string; message: string }>(
    `select queue_name, message::text from trunkline_testing.sent
    where queue_name = coalesce($1, queue_name)
    order by position`,
    [queueName],
  );
  return rows.map((row) => {
    const message = JSON.parse(row.message);
    return {
      queueName: row.queue_name,
      messageId: message.message_id,
      body: message.body,
      messageAttributes: fromStoredAttributes(message.attributes ?? {}),
      messageGroupId: message.group_id ?? undefined,
      messageDeduplicationId: message.deduplication_id ?? undefined,
    };
  });
}
