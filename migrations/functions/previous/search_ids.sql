-- Returns whether a message has a message id, a group and a state (null: any), and was sent after a time. Becomes part
-- of the statement that calls it.
create or replace function trunkline._is_sought(
  p_message trunkline.messages,
  p_message_id uuid,
  p_group_id text,
  p_state text,
  p_sent_after timestamptz,
  p_now timestamptz
)
returns boolean
language sql
immutable
parallel safe
begin atomic
  select (p_message).sent_at > p_sent_after
    and (p_message_id is null or (p_message).message_id = p_message_id)
    and (p_group_id is null or coalesce((p_message).group_id = p_group_id, false))
    and (
      p_state is null
      or p_state = case
        when (p_message).visible_at <= p_now then 'visible'
        when (p_message).receive_count > 0 then 'in_flight'
        else 'delayed'
      end
    );
end;

-- Finds messages by what no index has: a message id, or the group of a standard queue. It looks at p_examined messages
-- at each end of the queue, in the order of visible_at, and at those of a FIFO group in their order. So it costs the
-- same for any backlog. was_searched_whole says whether that was all. The other arguments are those of _peek_ids.
create or replace function trunkline._search_ids(
  p_queue trunkline.queues,
  p_message_id uuid,
  p_group_id text,
  p_state text,
  p_newest_first boolean,
  p_limit integer,
  p_examined integer,
  p_now timestamptz,
  out ids bigint[],
  out was_searched_whole boolean
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_sent_after constant timestamptz := p_now - make_interval(secs => (p_queue).message_retention_seconds);
  v_from constant timestamptz := trunkline._message_low_water_mark(p_queue);
  v_head_id bigint;
  -- What was found from each end, in this order.
  v_earliest bigint[];
  v_latest bigint[];
begin
  if (p_queue).is_fifo and p_group_id is not null then
    v_head_id := (
      select known.head_id
      from trunkline.message_groups as known
      where known.queue_id = (p_queue).id and known.group_id = p_group_id
      order by known.changed_at desc
      limit 1
    );
    select
      array_agg(message.id) filter (
        where trunkline._is_sought(message, p_message_id, p_group_id, p_state, v_sent_after, p_now)
      ),
      count(*) < p_examined
    into v_earliest, was_searched_whole
    from (
      select *
      from trunkline.messages as listed
      where listed.queue_id = (p_queue).id
        and (listed.group_id, listed.id) >= (p_group_id, coalesce(v_head_id, 0))
        and listed.group_id <= p_group_id
        and listed.deduplication_id is not null
      order by listed.group_id, listed.id
      limit p_examined
    ) as message;
    select
      array_agg(message.id) filter (
        where trunkline._is_sought(message, p_message_id, p_group_id, p_state, v_sent_after, p_now)
      )
    into v_latest
    from (
      select *
      from trunkline.messages as listed
      where listed.queue_id = (p_queue).id
        and (listed.group_id, listed.id) >= (p_group_id, coalesce(v_head_id, 0))
        and listed.group_id <= p_group_id
        and listed.deduplication_id is not null
      order by listed.group_id desc, listed.id desc
      limit p_examined
    ) as message;
  else
    select
      array_agg(message.id) filter (
        where trunkline._is_sought(message, p_message_id, p_group_id, p_state, v_sent_after, p_now)
      ),
      count(*) < p_examined
    into v_earliest, was_searched_whole
    from (
      select *
      from trunkline.messages as listed
      where listed.queue_id = (p_queue).id and listed.visible_at > '-infinity' and listed.visible_at >= v_from
      order by listed.visible_at
      limit p_examined
    ) as message;
    select
      array_agg(message.id) filter (
        where trunkline._is_sought(message, p_message_id, p_group_id, p_state, v_sent_after, p_now)
      )
    into v_latest
    from (
      select *
      from trunkline.messages as listed
      where listed.queue_id = (p_queue).id and listed.visible_at > '-infinity' and listed.visible_at >= v_from
      order by listed.visible_at desc
      limit p_examined
    ) as message;
  end if;

  -- What was found from both ends stands at its place from the first.
  ids := array(
    select found.id
    from (
      select given.id, given.ordinality as place
      from unnest(case when p_newest_first then v_latest else v_earliest end) with ordinality as given (id, ordinality)
      union all
      select given.id, 3 * p_examined - given.ordinality
      from unnest(case when p_newest_first then v_earliest else v_latest end) with ordinality as given (id, ordinality)
    ) as found
    group by found.id
    order by min(found.place)
    limit p_limit
  );
end
$$;
