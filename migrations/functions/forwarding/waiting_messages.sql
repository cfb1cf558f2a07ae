-- Returns the transfer of a queue that is not known to be stored, if there is one. Inlined into the calling statement.
create or replace function trunkline._pending_transfer(p_queue_id bigint)
returns table (id uuid, destination text, taken_until timestamptz, messages text)
language sql
stable
begin atomic
  select latest.id, latest.destination, latest.taken_until, latest.messages
  from (
    select transfer.id, transfer.destination, transfer.taken_until, transfer.messages
    from trunkline.transfers as transfer
    where transfer.queue_id = p_queue_id
    order by transfer.version desc
    limit 1
  ) as latest
  where latest.messages is not null;
end;

-- Returns whether a FIFO message expired before its queue stopped expiring messages, and its group has moved past it.
-- No transfer will take it.
create or replace function trunkline._is_passed_over(p_message trunkline.messages)
returns boolean
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select (p_message).deduplication_id is not null and coalesce(
    (
      select known.is_confirmed_empty or known.head_id > (p_message).id
      from trunkline.message_groups as known
      where known.queue_id = (p_message).queue_id and known.group_id = (p_message).group_id
      order by known.changed_at desc
      limit 1
    ),
    true
  )
$$;

-- Returns whether messages of a forwarding queue with ids below p_until_id are not known to have arrived.
create or replace function trunkline._has_waiting_messages(p_queue_id bigint, p_until_id bigint)
returns boolean
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select exists (
    select
    from trunkline.messages as message
    where message.queue_id = p_queue_id and message.id < p_until_id and not trunkline._is_passed_over(message)
  ) or exists (
    select
    from trunkline._pending_transfer(p_queue_id) as pending
    where (pending.messages::json -> 0 ->> 'id')::bigint < p_until_id
  )
$$;

-- Returns whether a FIFO queue that is moving away has dead letters or redriven messages waiting in other forwarding
-- queues. Its own messages must stay until those have arrived, or they could overtake them from the new home.
create or replace function trunkline._has_waiting_dead_letters(p_queue trunkline.queues)
returns boolean
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select (p_queue).is_fifo and exists (
    select
    from (
      select target.id, target.forwards_to
      from trunkline.queues as target
      where target.account_id = (p_queue).account_id
        and target.name = split_part((p_queue).dead_letter_target_arn, ':', 6)
      union all
      select source.id, source.forwards_to
      from trunkline.queues as source
      where source.account_id = (p_queue).account_id
        and split_part(source.dead_letter_target_arn, ':', 6) = (p_queue).name
    ) as route
    cross join lateral (
      select message.message_id, message.deduplication_id, message.dead_letter_source_arn
      from trunkline.messages as message
      where message.queue_id = route.id and not trunkline._is_passed_over(message)
      union all
      select taken.*
      from trunkline._pending_transfer(route.id) as pending
      cross join json_to_recordset(pending.messages::json)
        as taken (message_id uuid, deduplication_id text, dead_letter_source_arn text)
      offset 0
    ) as waiting
    where route.forwards_to is not null
      -- A queue that is moving away too puts later messages behind these by its detour.
      and not exists (select from trunkline.queue_moves as move where move.queue_id = route.id)
      -- Only _move_messages makes them equal.
      and waiting.deduplication_id = waiting.message_id::text
      and coalesce(split_part(waiting.dead_letter_source_arn, ':', 6) = (p_queue).name, true)
  )
$$;
