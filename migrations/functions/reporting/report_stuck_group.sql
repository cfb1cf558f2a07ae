-- A FIFO group is *failing* if its first message has a recorded error or, since SQS clients record none, three receives.
-- A healthy queue has such groups too, but their retries come promptly and succeed. The others are *stuck*.
-- message_group_backlog, queue_problems and the console all take these rules from here.

-- Returns a message's last error, unless that was before it arrived in this queue as a dead letter. Inlined.
create or replace function trunkline._error_in_queue(p_message trunkline.messages)
returns text
language sql
immutable
parallel safe
return case
  when (p_message).last_error_at > coalesce((p_message).dead_lettered_at, (p_message).sent_at) then (p_message).last_error
end;

-- Returns the first receive of a group's first message in this queue if the group is stuck, and otherwise null. Inlined.
create or replace function trunkline._stuck_since(p_message trunkline.messages, p_now timestamptz)
returns timestamptz
language sql
stable
parallel safe
return case
  when (p_message).receive_count - coalesce((p_message).receive_count_on_arrival, 0) >= 3
    or trunkline._error_in_queue(p_message) is not null and (p_message).last_error_at + interval '10 seconds' < case
      when (p_message).received_at > (p_message).last_error_at then (p_message).received_at
      else greatest((p_message).visible_at, p_now)
    end
  then greatest((p_message).first_received_at, (p_message).dead_lettered_at, (p_message).sent_at)
end;

-- Returns the failing groups that are not paused, among 1,000 blocked groups and the next ten in line. is_partial says
-- that the queue may have others.
--
-- A group whose retry is due can be anywhere in line, so p_is_thorough checks 1,000 of those too, unless the queue has
-- never counted a failure or a timeout.
create or replace function trunkline._report_failing_groups(p_queue_id bigint, p_is_thorough boolean, p_now timestamptz)
returns table (
  group_id text,
  head_id bigint,
  visible_at timestamptz,
  receive_count integer,
  receives_in_queue integer,
  stuck_since timestamptz,
  is_partial boolean
)
language plpgsql
stable
rows 10
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
#variable_conflict use_column
declare
  v_queue constant trunkline.queues := trunkline._require_queue(p_queue_id);
  v_progress constant trunkline.queue_progress := (select progress from trunkline._latest_progress(p_queue_id));
  v_paused_groups constant text[] := trunkline._paused_groups(v_queue, p_now);
  v_max_ready integer := 10;
begin
  if p_is_thorough then
    select case when outcomes.failed + timeouts.total > 0 then 1000 else v_max_ready end into v_max_ready
    from trunkline._outcome_totals(p_queue_id, v_progress) as outcomes,
      trunkline._timeout_totals(p_queue_id, v_progress, null) as timeouts;
  end if;
  return query
  with blocked as materialized (
    select group_id, head_id, visible_at
    from trunkline.message_groups
    where queue_id = p_queue_id and emptied_at is null and visible_at > p_now
    order by visible_at desc
    limit 1000
  ),
  ready as materialized (
    select group_id, head_id, visible_at
    from trunkline.message_groups
    where queue_id = p_queue_id
      and emptied_at is null
      and visible_at between coalesce(v_progress.visible_from, '-infinity') and p_now
      and group_id not in (select unnest(v_paused_groups))
    order by visible_at
    limit v_max_ready
  )
  select
    candidate.group_id, candidate.head_id, candidate.visible_at, head.receive_count, head.receives_in_queue,
    head.stuck_since, (select count(*) from blocked) = 1000 or (select count(*) from ready) = v_max_ready
  from (table blocked union all table ready) as candidate
  cross join lateral (
    select
      message.receive_count,
      message.receive_count - coalesce(message.receive_count_on_arrival, 0) as receives_in_queue,
      message.sent_at,
      trunkline._error_in_queue(message) is not null as has_error,
      trunkline._stuck_since(message, p_now) as stuck_since
    from trunkline.messages as message
    where queue_id = p_queue_id and id = candidate.head_id
    limit 1
  ) as head
  where (head.has_error or head.stuck_since is not null)
    and head.sent_at > p_now - make_interval(secs => v_queue.message_retention_seconds)
    and candidate.group_id not in (select unnest(v_paused_groups));
end
$$;

-- Returns the failing group with the most receives.
create or replace function trunkline._report_stuck_group(p_queue_id bigint, p_now timestamptz)
returns text
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  return (
    select group_id
    from trunkline._report_failing_groups(p_queue_id, false, p_now)
    order by receives_in_queue desc, head_id
    limit 1
  );
end
$$;

-- Returns since when a group has been stuck behind this message. p_head_id is a lower bound on the message's id.
create or replace function trunkline._report_stuck_since(
  p_queue_id bigint, p_group_id text, p_head_id bigint, p_message_id uuid, p_now timestamptz
)
returns timestamptz
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
begin
  return (
    select trunkline._stuck_since(message, p_now)
    from trunkline.messages as message
    where queue_id = p_queue_id and group_id = p_group_id and deduplication_id is not null
      and id >= p_head_id and message_id = p_message_id
      and not exists (
        select from trunkline.group_pauses where queue_id = p_queue_id and group_id = p_group_id and ends_at > p_now
      )
    order by id
    limit 1
  );
end
$$;

-- Returns the error of a group's first message, or null if the caller may not peek.
create or replace function trunkline._report_first_error(
  p_queue_id bigint, p_group_id text, p_head_id bigint, p_message_id uuid
)
returns text
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_error constant text := (
    select trunkline._error_in_queue(message)
    from trunkline.messages as message
    where queue_id = p_queue_id and group_id = p_group_id and deduplication_id is not null
      and id >= p_head_id and message_id = p_message_id
    order by id
    limit 1
  );
begin
  if v_error is null then
    return null;
  end if;
  return (select v_error from trunkline.queues where id = p_queue_id and trunkline._may_peek(account_id, name));
end
$$;
