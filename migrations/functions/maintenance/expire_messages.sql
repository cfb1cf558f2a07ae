-- Removes up to p_limit expired messages. Returns how many it removed, and in how many seconds the next message will
-- expire (null: none). Skips what others have locked, until the next time.
--
-- Of each queue it reads the messages with the smallest ids, since ids are nearly in the order of age. It steps from
-- one queue that has messages to the next, so queues without any cost nothing. Without an expired message it takes no
-- lock.
--
-- The queues in p_first_ids, which comes from _first_message_ids, are read from those ids on.
create or replace function trunkline._expire_messages(
  p_limit integer,
  p_now timestamptz default null,
  p_first_ids jsonb default null,
  out removed bigint,
  out due_in_seconds double precision
)
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_queue_ids bigint[];
  v_queue trunkline.queues;
begin
  removed := 0;
  with recursive resumed as (
    select known.key::bigint as queue_id, known.value::bigint as from_id from jsonb_each_text(p_first_ids) as known
  ),
  -- These steps cover the gaps between the resumed queues.
  stepped as (
    select
      lag(bound.queue_id, 1, -1::bigint) over (order by bound.queue_id) as queue_id,
      bound.queue_id as before_id,
      null::timestamptz as sent_at
    from (select resumed.queue_id from resumed union all select 9223372036854775807) as bound
    union all
    select next.queue_id, stepped.before_id, next.sent_at
    from stepped
    cross join lateral (
      select message.queue_id, message.sent_at
      from trunkline.messages as message
      where message.queue_id > stepped.queue_id and message.queue_id < stepped.before_id
      order by message.queue_id, message.id
      limit 1
    ) as next
  ),
  stored as (
    select stepped.queue_id, stepped.sent_at from stepped where stepped.sent_at is not null
    union all
    select resumed.queue_id, oldest.sent_at
    from resumed
    cross join lateral (
      select message.sent_at
      from trunkline.messages as message
      where message.queue_id = resumed.queue_id and message.id >= resumed.from_id
      order by message.id
      limit 1
    ) as oldest
  )
  select
    array_agg(stored.queue_id order by stored.queue_id) filter (where retained.until <= v_now),
    extract(epoch from min(retained.until) filter (where retained.until > v_now) - v_now)
  into v_queue_ids, due_in_seconds
  from stored
  cross join lateral (
    select stored.sent_at + make_interval(secs => queue.message_retention_seconds) as until
    from trunkline.queues as queue
    where queue.id = stored.queue_id
    limit 1
  ) as retained;
  if v_queue_ids is null
    or not pg_try_advisory_xact_lock(hashtext('trunkline'), hashtext('expire messages'))
  then
    return;
  end if;

  for v_queue in
    select queue.*
    from unnest(v_queue_ids) as due (queue_id)
    cross join lateral (select * from trunkline.queues as known where known.id = due.queue_id limit 1) as queue
  loop
    exit when removed >= p_limit;
    removed := removed + trunkline._expire_queue_messages(
      v_queue, p_limit - removed, v_now, p_now, coalesce((p_first_ids ->> v_queue.id::text)::bigint, 0)
    );
  end loop;
end
$$;

-- Removes the expired messages among the oldest p_limit of a queue from p_from_id on, and returns their number.
--
-- A message that holds a slot stays, since its consumer is still working on it.
create or replace function trunkline._expire_queue_messages(
  p_queue trunkline.queues,
  p_limit bigint,
  p_expired_by timestamptz,
  p_now timestamptz default null,
  p_from_id bigint default 0
)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_held_after constant timestamptz := case when trunkline._has_slots(p_queue) then p_expired_by else 'infinity' end;
  v_ids bigint[];
  v_groups text[];
  v_locked_groups trunkline.locked_group[];
  v_tids tid[];
  v_removed bigint;
begin
  select
    coalesce(array_agg(oldest.id), '{}'),
    coalesce(array_agg(distinct oldest.group_id) filter (where (p_queue).is_fifo), '{}')
  into v_ids, v_groups
  from (
    select message.id, message.group_id, message.sent_at
    from trunkline.messages as message
    where message.queue_id = (p_queue).id
      and message.id >= p_from_id
      and (message.receipt_nonce is null or message.visible_at <= v_held_after)
    order by message.id
    limit p_limit
  ) as oldest
  where oldest.sent_at <= p_expired_by - make_interval(secs => (p_queue).message_retention_seconds);

  -- Groups first and their messages second, as every statement locks them.
  v_locked_groups := array(
    select row(locked.group_id, locked.head_id, locked.tid)::trunkline.locked_group
    from unnest(v_groups) as expired (group_id)
    cross join lateral (
      select known.group_id, known.head_id, known.ctid as tid
      from trunkline.message_groups as known
      where known.queue_id = (p_queue).id and known.group_id = expired.group_id
      order by known.changed_at desc
      limit 1
      for update skip locked
    ) as locked
  );
  v_tids := array(
    select removable.tid
    from unnest(v_ids) as expired (id)
    cross join lateral (
      select message.ctid as tid, message.group_id
      from trunkline.messages as message
      where message.queue_id = (p_queue).id and message.id = expired.id
        -- A receive may have committed since the first statement.
        and (message.receipt_nonce is null or message.visible_at <= v_held_after)
      limit 1
      for update skip locked
    ) as removable
    where not (p_queue).is_fifo
      or removable.group_id in (select locked.group_id from unnest(v_locked_groups) as locked)
      -- As in _set_fifo_visibility: a group without a row has only expired messages, so there is nothing to lock.
      or not exists (
        select
        from trunkline.message_group_names as known
        where known.queue_id = (p_queue).id and known.group_id = removable.group_id
      )
  );
  if (p_queue).archive_id is not null then
    perform trunkline._archive_messages(p_queue, v_tids, 'expired', p_now);
  end if;
  perform trunkline._count_timeouts((p_queue).id, v_tids, null);
  v_removed := trunkline._remove_messages((p_queue).id, v_tids, 'expired');
  if v_locked_groups <> '{}' then
    -- The commit horizon requires that the clock is read after rows are locked.
    perform trunkline._refresh_message_groups(p_queue, v_locked_groups, false, coalesce(p_now, clock_timestamp()));
  end if;
  return v_removed;
end
$$;
