-- Returns the queues that _find_noisy_groups has to look at: standard queues in use that have noisy groups, a limit
-- per group, or a message with a group among the first or the last ten visible ones; and queues whose messages are being
-- flagged.
create or replace function trunkline._queues_to_examine(p_now timestamptz default null)
returns setof bigint
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
begin
  return query
  select used.queue_id
  from trunkline.queue_progress as used
  cross join lateral (select * from trunkline.queues as known where known.id = used.queue_id limit 1) as queue
  where used.watched_until > v_now
    and not queue.is_fifo
    and (
      queue.has_noisy_groups
      or queue.max_in_flight_per_group is not null
      or exists (
        select
        from (
          (
            select message.group_id
            from trunkline.messages as message
            where message.queue_id = used.queue_id
              and message.visible_at > '-infinity'
              and message.visible_at >= trunkline._receive_start(used, queue.message_retention_seconds)
              and message.visible_at <= v_now
            order by message.visible_at
            limit 10
          )
          union all
          (
            select message.group_id
            from trunkline.messages as message
            where message.queue_id = used.queue_id
              and message.visible_at > '-infinity'
              and message.visible_at >= trunkline._receive_start(used, queue.message_retention_seconds)
              and message.visible_at <= v_now
            order by message.visible_at desc
            limit 10
          )
        ) as sample
        where sample.group_id is not null
      )
    )
  order by used.watched_until;

  return query
  select scan.queue_id
  from trunkline.preference_scans as scan
  where not exists (
    select
    from trunkline.queue_progress as used
    where used.queue_id = scan.queue_id and used.watched_until > v_now
  );
end
$$;

-- Finds out which groups of a standard queue are noisy (_judge_groups) and flags messages accordingly, up to p_limit
-- (_flag_messages). Returns whether another call has more to do at once.
--
-- It flags in calls after the one that found a noisy group, because sends under way then may not know the group yet.
create or replace function trunkline._find_noisy_groups(
  p_queue_id bigint,
  p_limit integer,
  p_now timestamptz default null
)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_queue trunkline.queues;
  v_progress trunkline.queue_progress;
  v_known text[];
  v_noisy text[];
begin
  if not pg_try_advisory_xact_lock(hashtext('trunkline'), hashtext('find noisy groups')) then
    return false;
  end if;
  select * into v_queue from trunkline.queues as queue where queue.id = p_queue_id;
  if not found then
    return false;
  end if;
  v_progress := (select progress from trunkline._latest_progress(p_queue_id));
  v_known := trunkline._noisy_groups(p_queue_id);
  -- Under a limit per group, the lanes keep receives fair.
  if v_queue.max_in_flight_per_group is null then
    v_noisy := trunkline._judge_groups(v_queue, v_progress, v_known, v_now);
  end if;
  if v_noisy is not distinct from v_known then
    return v_noisy is not null and trunkline._flag_messages(p_queue_id, v_progress, v_noisy, p_limit, v_now);
  end if;

  -- A queue that is being changed, purged or deleted is left to the next call.
  perform from trunkline.queues as queue where queue.id = p_queue_id for no key update skip locked;
  if not found then
    return false;
  end if;
  delete from trunkline.noisy_groups as noisy
  where noisy.queue_id = p_queue_id and noisy.group_id <> all (coalesce(v_noisy, '{}'));
  insert into trunkline.noisy_groups (queue_id, group_id, noisy_since)
  select p_queue_id, found.group_id, v_now
  from unnest(v_noisy) as found (group_id)
  on conflict do nothing;
  if v_noisy is null then
    delete from trunkline.preference_scans as scan where scan.queue_id = p_queue_id;
  elsif v_known is null then
    insert into trunkline.preference_scans (queue_id) values (p_queue_id)
    on conflict (queue_id) do update set before_id = null;
  end if;
  update trunkline.queues as queue
  set has_noisy_groups = v_noisy is not null
  where queue.id = p_queue_id and queue.has_noisy_groups <> (v_noisy is not null);
  return v_noisy is not null;
end
$$;
