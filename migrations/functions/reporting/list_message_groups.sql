-- Returns message groups of a FIFO queue for the console: first the stuck ones, then the blocked ones, and then those
-- that can be received from, each beginning with the one that has been so for longest. With p_is_blocked it returns only
-- the blocked ones or the others, with p_search those whose id begins with it. message_group_backlog describes the
-- columns, except that a retry does not restart blocked_since.
--
-- Costs the same for any number of groups. Besides those of _report_failing_groups, it looks at a thousand that are
-- blocked, namely the ones that stay so for longest, or at the first thousand that p_search finds. Only a search that
-- finds more than that also reads through the blocked groups, so that it misses none of them.
create or replace function trunkline._list_message_groups(
  p_queue trunkline.queues,
  p_is_blocked boolean,
  p_search text,
  p_limit integer,
  p_now timestamptz
)
returns table (
  group_id text,
  depth bigint,
  is_blocked boolean,
  blocked_since timestamptz,
  blocked_until timestamptz,
  first_message_id uuid,
  first_receive_count integer,
  oldest_sent_at timestamptz
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
#variable_conflict use_column
declare
  v_sent_after constant timestamptz := p_now - make_interval(secs => (p_queue).message_retention_seconds);
  v_ready_from constant timestamptz := (select (progress).visible_from from trunkline._latest_progress((p_queue).id));
  -- Ids have printable ASCII characters only, which all come before this one.
  v_search_end constant text := p_search || chr(127);
  v_is_broad boolean := true;
begin
  if p_search <> '' then
    perform
    from trunkline.message_group_names as name
    where name.queue_id = (p_queue).id and name.group_id between p_search and v_search_end
    order by name.group_id
    offset 1000
    limit 1;
    v_is_broad := found;
  end if;
  return query
  with stuck as materialized (
    select group_id, head_id, visible_at, stuck_since
    from trunkline._report_failing_groups((p_queue).id, true, p_now)
    where stuck_since is not null
      and starts_with(group_id, p_search)
      and (p_is_blocked is null or p_is_blocked = (visible_at > p_now))
  )
  select
    listed.group_id,
    trunkline._report_group_depth((p_queue).id, listed.group_id, listed.head_id),
    listed.is_blocked,
    listed.since,
    case when listed.is_blocked then listed.visible_at end,
    listed.message_id,
    listed.receive_count,
    listed.sent_at
  from (
    select
      known.group_id,
      known.head_id,
      known.visible_at,
      known.visible_at > p_now as is_blocked,
      case when known.visible_at > p_now then coalesce(
        (
          select greatest(first_received_at, dead_lettered_at)
          from trunkline.messages
          where queue_id = (p_queue).id and id = known.head_id and message_id = head.message_id
            and (dead_lettered_at is null or receive_count > receive_count_on_arrival + 1)
          limit 1
        ),
        head.received_at,
        head.sent_at
      ) end as since,
      head.message_id,
      head.receive_count,
      head.sent_at
    from (
      select group_id collate "C", head_id, visible_at from stuck
      union
      (
        select blocked.group_id, blocked.head_id, blocked.visible_at
        from trunkline.message_groups as blocked
        where v_is_broad
          and p_is_blocked is not false
          and starts_with(blocked.group_id || '', p_search)
          and blocked.queue_id = (p_queue).id
          and blocked.emptied_at is null
          and blocked.visible_at > p_now
        order by blocked.visible_at desc
        limit 1000
      )
      union
      (
        select ready.group_id, ready.head_id, ready.visible_at
        from trunkline.message_groups as ready
        where p_search = ''
          and p_is_blocked is not true
          and ready.queue_id = (p_queue).id
          and ready.emptied_at is null
          and ready.visible_at >= coalesce(v_ready_from, '-infinity')
          and ready.visible_at <= p_now
        order by ready.visible_at
        limit p_limit
      )
      union
      (
        select latest.group_id, latest.head_id, latest.visible_at
        from (
          select name.group_id
          from trunkline.message_group_names as name
          where p_search <> ''
            and name.queue_id = (p_queue).id
            and name.group_id between p_search and v_search_end
          order by name.group_id
          limit 1000
        ) as found
        cross join lateral (
          select *
          from trunkline.message_groups as version
          where version.queue_id = (p_queue).id and version.group_id = found.group_id
          order by version.changed_at desc
          limit 1
        ) as latest
        where latest.emptied_at is null
          and case
            when latest.visible_at > p_now then p_is_blocked is not false and not v_is_broad
            else p_is_blocked is not true
          end
      )
    ) as known
    cross join lateral trunkline._report_group_head((p_queue).id, known.group_id, known.head_id, v_sent_after) as head
    -- A join could compare every group with every stuck one.
    order by
      ((select jsonb_object_agg(group_id, stuck_since) from stuck) ->> known.group_id)::timestamptz,
      is_blocked desc, since, known.visible_at
    limit p_limit
  ) as listed;
end
$$;
