-- Sends any number of messages in the caller's transaction, all or none. They become visible when it commits. Raises
-- the error of the first that SQS does not accept. Returns one row for each message, in order. Without bodies, or with
-- null for them, which array_agg returns for no rows, it sends and returns nothing. Bodies are texts, json or jsonb.
create or replace function trunkline.send_message_batch(
  queue_name text,
  message_bodies anycompatiblearray,
  delay_seconds bigint[] default null,
  message_attributes jsonb[] default null,
  message_group_ids text[] default null,
  message_deduplication_ids text[] default null,
  trace_headers text[] default null
)
returns table (
  message_id uuid,
  sequence_number text
)
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
#variable_conflict use_column
declare
  v_queue constant trunkline.queues := trunkline._find_queue(queue_name, 'send');
  v_bodies text[];
  v_now timestamptz;
  v_id_seed constant text := trunkline._message_id_seed();
  v_sent record;
begin
  -- A cast from a type of the caller would run with the rights of the owner.
  if pg_typeof(message_bodies) <> all ('{text[], character varying[], json[], jsonb[]}'::regtype[]) then
    raise exception using
      errcode = 'TQ012',
      message = format(
        'Value of type %s for parameter MessageBodies is invalid. Reason: Must be an array of text, json or jsonb.',
        pg_typeof(message_bodies)
      );
  end if;
  v_bodies := message_bodies;

  -- Most messages are bodies alone for a standard queue, and take the shortest way.
  if coalesce(
      greatest(
        num_nonnulls(variadic delay_seconds),
        num_nonnulls(variadic message_attributes),
        num_nonnulls(variadic message_group_ids),
        num_nonnulls(variadic message_deduplication_ids),
        num_nonnulls(variadic trace_headers)
      ),
      0
    ) = 0
    and trunkline._are_plain_messages(v_queue, v_bodies)
  then
    -- Gives the transaction its id before the clock is read. The commit horizon rests on that order.
    insert into trunkline.count_deltas (queue_id, added, removed) values (v_queue.id, cardinality(v_bodies), 0);
    v_now := clock_timestamp();
    return query
    insert into trunkline.messages (queue_id, id, visible_at, sent_at, message_id, sender_id, body)
    select
      v_queue.id, nextval('trunkline.messages_id_seq'), v_now + make_interval(secs => v_queue.delay_seconds), v_now,
      trunkline._message_id(v_id_seed, given.ordinality), v_queue.account_id, given.body
    from unnest(v_bodies) with ordinality as given (body, ordinality)
    returning message_id, null::text;
    return;
  end if;

  v_sent := trunkline._send_to_queue(
    v_queue, v_bodies, delay_seconds, message_attributes, message_group_ids, message_deduplication_ids, trace_headers
  );

  return query
  select sent.message_id, trunkline._sequence_number(sent.sequence_number)
  from unnest(v_sent.message_ids, v_sent.sequence_numbers) as sent (message_id, sequence_number);
end
$$;
