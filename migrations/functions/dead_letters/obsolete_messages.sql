-- Returns whether a message is a run of a job's schedule that lies between a newer run and an unfinished older one.
create or replace function trunkline._is_surplus_run(p_queue trunkline.queues, p_id bigint)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_run record;
  v_earlier_ids uuid[];
begin
  -- The runs of a FIFO queue do not overlap.
  if p_queue.is_fifo then
    return false;
  end if;
  select message_id, attributes #>> '{Trunkline.ScheduleName,StringValue}' as schedule_name into v_run
  from trunkline.messages
  where queue_id = p_queue.id and id = p_id
  limit 1;
  -- A dead letter keeps the name of its schedule, but is no run in the queue that it has moved to.
  select case
    when queue_name = p_queue.name then earlier_message_ids[:array_position(earlier_message_ids, v_run.message_id) - 1]
  end
  into v_earlier_ids
  from trunkline.schedules
  where account_id = p_queue.account_id and name = v_run.schedule_name
  order by changed_at desc
  limit 1;
  return exists (
    select
    from trunkline._find_messages(p_queue.id, array(select trunkline._embedded_row_id(unnest(v_earlier_ids))))
    where id is not null
  );
end
$$;

-- Returns whether a newer message takes the place of this visible one. There are three cases:
--
--   no key          It is a run that has timed out, which is how an SQS client fails. As after any other failure, its
--                   last attempt is dead-lettered instead.
--   received        Its key has been sent again or canceled; see _is_superseded. p_visible_at is then null.
--   never received  A send has found it locked, and has added a newer job. It may still run while that one waits behind
--                   it in the same line, because senders can keep that one locked.
--
-- They share a function, because each call in a claim adds to its cost even if no row reaches it. The other
-- planner settings come from the callers.
create or replace function trunkline._is_overtaken(
  p_queue_id bigint,
  p_message_key text,
  p_id bigint,
  p_visible_at timestamptz,
  p_precedence smallint,
  p_group_id text
)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_sort = off
as $$
declare
  v_latest_id bigint;
begin
  if p_message_key is null then
    return (
      select case
        when trunkline._is_exhausted(message, queue.max_receive_count) or trunkline._is_refunded(message) then false
        else trunkline._is_surplus_run(queue, p_id)
      end
      from trunkline._require_queue(p_queue_id) as queue, trunkline.messages as message
      where message.queue_id = p_queue_id and message.id = p_id
      limit 1
    ) is true;
  end if;
  select case when p_id <= known.superseded_until_id and p_id = any (known.unfinished_ids) then known.id end
  into v_latest_id
  from trunkline.message_keys as known
  where known.queue_id = p_queue_id and known.message_key = p_message_key and known.id > 0
  order by known.id desc
  limit 1;
  if v_latest_id is null then
    return false;
  end if;
  return p_visible_at is null or (
    select latest.id > p_id and latest.received_at is null and latest.visible_at >= p_visible_at
      and (latest.precedence, latest.group_id) is not distinct from (p_precedence, p_group_id)
    from trunkline.messages as latest
    where latest.queue_id = p_queue_id and latest.id = v_latest_id
    limit 1
  ) is not true;
end
$$;

-- Returns whether a receive must discard this message instead of delivering it. Inlined, so that only keyed jobs, the
-- later deliveries of other keyed messages, and a job's runs that have timed out cause a lookup.
create or replace function trunkline._is_obsolete(p_message trunkline.messages, p_is_job boolean)
returns boolean
language sql
stable
return case
  when (
    (p_message).message_key is not null
    or (p_message).receipt_nonce is not null and (p_message).attributes ? 'Trunkline.ScheduleName'
  ) and (p_is_job or (p_message).message_key is not null and (p_message).received_at is not null)
    then trunkline._is_overtaken(
      (p_message).queue_id, (p_message).message_key, (p_message).id,
      case when (p_message).received_at is null then (p_message).visible_at end,
      (p_message).precedence, (p_message).group_id
    )
  else false
end;
