-- Returns messages without receiving them. Changes and locks nothing, so it works on a read replica, too.
--
-- They are sorted by visible_at, in which order a standard queue is received from: visible messages first, then those
-- in flight or delayed; reversed with newest_first. message_state leaves only messages of this state, or
-- 'retrying' ones. Returns up to 1000 at once, and none that has expired.
--
-- Costs the same for any backlog. But a search for messages in flight reads delayed ones too, and the other way round.
create or replace function trunkline.message_peek(
  queue_name text,
  max_number_of_messages bigint default 10,
  message_state text default null,
  newest_first boolean default false
)
returns table (
  message_id uuid,
  state text,
  age interval,
  body text,
  message_attributes jsonb,
  sent_at timestamptz,
  visible_at timestamptz,
  first_received_at timestamptz,
  receive_count integer,
  sender_id text,
  message_group_id text,
  message_deduplication_id text,
  sequence_number text,
  dead_letter_queue_source_arn text
)
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
#variable_conflict use_column
declare
  v_queue constant trunkline.queues := trunkline._find_queue(queue_name, 'peek');
  v_now timestamptz := clock_timestamp();
begin
  if max_number_of_messages is null or max_number_of_messages not between 1 and 1000 then
    perform trunkline._raise_invalid_number_of_messages(max_number_of_messages);
  elsif message_state not in ('visible', 'in_flight', 'delayed', 'retrying') then
    raise exception 'Value % for parameter MessageState is invalid. Reason: Must be retrying, visible, in_flight or delayed, if provided.',
      message_state
      using errcode = 'TQ012';
  end if;

  return query
  select shown.*
  from unnest(trunkline._peek_ids(v_queue, message_state, newest_first, max_number_of_messages, v_now))
    with ordinality as given (id, position)
  cross join lateral (
    select
      message.message_id,
      trunkline._message_state(message, v_now),
      v_now - message.sent_at,
      message.body,
      message.attributes,
      message.sent_at,
      message.visible_at,
      message.first_received_at,
      message.receive_count,
      message.sender_id,
      message.group_id,
      message.deduplication_id,
      case when v_queue.is_fifo then trunkline._sequence_number(message.id) end,
      message.dead_letter_source_arn
    from trunkline.messages as message
    where message.queue_id = v_queue.id and message.id = given.id
    limit 1
  ) as shown
  order by given.position;
end
$$;
