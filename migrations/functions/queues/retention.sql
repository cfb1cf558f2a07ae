-- Returns the longest retention that every caller but the SQS API can set, which is also their default. It is ten years,
-- unless an operator has set a limit below AWS's.
create or replace function trunkline._longest_retention()
returns integer
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select case when retention_limit_seconds >= 1209600 then 315360000 else retention_limit_seconds end
  from trunkline.settings
$$;

-- Returns whether a retention is longer than both AWS and the SQS API allow. A tool that knows only their range takes
-- such a retention for a mistake, and asks for its own.
create or replace function trunkline._is_long_retention(p_retention_seconds integer)
returns boolean
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select p_retention_seconds > greatest(1209600, retention_limit_seconds) from trunkline.settings
$$;

-- Returns whether a shorter retention would expire a message by p_now or before it is due, which the present one does not.
create or replace function trunkline._would_lose_messages(
  p_queue trunkline.queues,
  p_retention_seconds integer,
  p_now timestamptz
)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
begin
  -- Dead letters and reminders can be anywhere in the queue, so no single message tells.
  return exists (
    select
    from trunkline.messages as message
    where message.queue_id in ((p_queue).id, (p_queue).detour_id)
      and message.sent_at + make_interval(secs => p_retention_seconds) <= greatest(p_now, message.visible_at)
      and not trunkline._expires_by(p_queue, message.sent_at, p_now)
  );
end
$$;

-- Raises TQ011 if the queue has a long retention, and the given one would lose a message.
create or replace function trunkline._protect_long_retention(
  p_queue trunkline.queues,
  p_retention_seconds integer,
  p_now timestamptz
)
returns void
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  if (p_retention_seconds < p_queue.message_retention_seconds) is not true
    or not trunkline._is_long_retention(p_queue.message_retention_seconds) and p_queue.is_retention_raised is null
  then
    return;
  end if;
  if trunkline._would_lose_messages(p_queue, p_retention_seconds, p_now) then
    raise exception 'Invalid value for the parameter MessageRetentionPeriod. Reason: Shortening it from % to % seconds would delete messages. To do that, use SQL, the console or `trunkline apply`.',
      p_queue.message_retention_seconds, p_retention_seconds
      using errcode = 'TQ011';
  end if;
end
$$;
