-- Moves exhausted messages of groups that a receive at p_claimed_at has claimed to the dead-letter queue, as far as the
-- receive would return them: p_limits has how many messages are wanted of each group. The receive has moved p_moved
-- messages of p_moved_bytes already, and moves a limited number.
--
--   groups        those that can be received from, at their places in p_groups; null in the place of others
--   until_ids     for each group the id from which on nothing of it may be received now; null: all may
--   passed_over   groups that the receive must not claim again
--   visible_from  the latest visible_at of those that were claimed
--   has_more      whether a group may have further exhausted messages behind those that were examined
--   moved, moved_bytes, dead_letter_queue_id
--
-- The messages of a group move in order, under the send lock of the group in the dead-letter queue. If that is not
-- free, the group is left alone from its first exhausted message on, and so is a transaction's 129th group.
--
-- A group of which nothing can be received after the move gets its row set here, and is confirmed empty if it can be,
-- so that nobody reads it again and again. The row of another group stays right: its next message is visible, too.
--
-- Often there are many groups with exhausted messages in a row. So groups behind the claimed ones are examined, too:
-- ten times as many as the receive has met, of which p_met were in earlier rounds.
create or replace function trunkline._move_fifo_dead_letters(
  p_queue trunkline.queues,
  p_groups trunkline.locked_group[],
  p_limits integer[],
  p_moved integer,
  p_moved_bytes bigint,
  p_met integer,
  p_is_autocommit boolean,
  p_claimed_at timestamptz,
  p_now timestamptz,
  out groups trunkline.locked_group[],
  out until_ids bigint[],
  out passed_over text[],
  out visible_from timestamptz,
  out has_more boolean,
  out moved integer,
  out moved_bytes bigint,
  out dead_letter_queue_id bigint
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_movable constant integer := trunkline._max_moved_messages() - p_moved;
  v_lookup record;
  v_dead_letter_queue trunkline.queues;
  v_now timestamptz;
  -- Groups with exhausted messages: all of them, and those whose messages can move.
  v_affected text[];
  v_free text[] := '{}';
  v_group_id text;
  -- How many messages of each are examined, beyond those that are wanted.
  v_more integer;
  -- Groups behind the claimed ones, whose first message is exhausted.
  v_behind trunkline.locked_group[] := '{}';
  -- The messages that move.
  v_tids tid[];
  v_group_ids text[];
  v_last_id bigint;
  v_ids bigint[];
  v_left trunkline.locked_group[];
begin
  groups := p_groups;
  until_ids := '{}';
  passed_over := '{}';
  moved := 0;
  moved_bytes := 0;
  has_more := false;
  v_lookup := trunkline._lock_dead_letter_queue(p_queue);
  v_dead_letter_queue := v_lookup.dead_letter_queue;
  if v_dead_letter_queue.id is null and not v_lookup.is_busy then
    return;
  end if;
  v_affected := array(
    select examined.group_id
    from trunkline._examine_claimed_groups(p_queue, p_groups, p_limits, 0, p_claimed_at) as examined
    where examined.is_exhausted
    group by examined.group_id
    order by min(examined.ordinality)
  );
  if v_lookup.is_busy then
    -- They are not locked, and a later round does not claim them.
    passed_over := array(
      select behind.group_id from trunkline._exhausted_groups(p_queue, p_groups, 1000, p_claimed_at) as behind
    );
  else
    v_behind := array(
      select row(locked.group_id, locked.head_id, locked.ctid)::trunkline.locked_group
      from trunkline._exhausted_groups(
        p_queue,
        p_groups,
        least(10 * (p_met + cardinality(v_affected)), trunkline._max_send_locks()),
        p_claimed_at
      ) as behind
      join trunkline.message_groups as locked on locked.ctid = behind.tid and locked.queue_id + 0 = (p_queue).id
      where locked.emptied_at + interval '0' is null and locked.visible_at <= p_claimed_at
      for update of locked skip locked
    );
    v_affected := v_affected || array(select behind.group_id from unnest(v_behind) as behind);
    foreach v_group_id in array v_affected loop
      if trunkline._try_to_add_to_group(v_dead_letter_queue.id, v_group_id) then
        v_free := v_free || v_group_id;
      end if;
    end loop;
  end if;

  v_more := v_movable / greatest(cardinality(v_affected), 1);
  with examined as materialized (
    select
      known.*,
      known.is_exhausted
        and known.group_id = any (v_free)
        and count(*) over earlier < v_movable
        -- The one that crosses the limit of bytes still moves.
        and coalesce(sum(known.bytes) over earlier, 0) < trunkline._max_moved_bytes() - p_moved_bytes
        as is_moving
    from trunkline._examine_claimed_groups(
      p_queue,
      p_groups || v_behind,
      p_limits[:cardinality(p_groups)] || array_fill(1, array[cardinality(v_behind)]),
      v_more,
      p_claimed_at
    ) as known
    where known.group_id = any (v_affected)
    window earlier as (
      partition by known.is_exhausted
      order by known.ordinality, known.id
      rows between unbounded preceding and 1 preceding
    )
  ),
  judged as materialized (
    select
      examined.ordinality,
      -- What was not examined may be exhausted.
      least(min(examined.id) filter (where examined.is_exhausted and not examined.is_moving), max(examined.id) + 1)
        as until_id,
      min(examined.id) filter (where not examined.is_exhausted) as first_live_id,
      bool_or(examined.is_moving) as is_moving
    from examined
    group by examined.ordinality
  ),
  listed as (
    select
      claimed.*,
      judged.until_id,
      judged.is_moving,
      claimed.ordinality <= cardinality(p_groups) as is_claimed,
      judged.ordinality is null or coalesce(judged.first_live_id < judged.until_id, false) as is_receivable
    from unnest(p_groups || v_behind) with ordinality as claimed (group_id, head_id, tid, ordinality)
    left join judged using (ordinality)
  )
  select
    array_agg(
      case when listed.is_receivable then row(listed.group_id, listed.head_id, listed.tid)::trunkline.locked_group end
      order by listed.ordinality
    ) filter (where listed.is_claimed),
    array_agg(listed.until_id order by listed.ordinality) filter (where listed.is_claimed),
    passed_over || array(
      select passed.group_id
      from listed as passed
      where not (case when passed.is_claimed then passed.is_receivable else coalesce(passed.is_moving, false) end)
    ),
    array(
      select row(left_over.group_id, left_over.head_id, left_over.tid)::trunkline.locked_group
      from listed as left_over
      where left_over.is_moving and not left_over.is_receivable
      order by left_over.ordinality
    ),
    (
      select max(known.visible_at)
      from listed as passed
      join trunkline.message_groups as known on known.ctid = passed.tid and known.queue_id + 0 = (p_queue).id
      where passed.is_claimed and not passed.is_receivable and known.emptied_at + interval '0' is null
    ),
    exists (select from examined group by examined.ordinality having count(*) > v_more),
    array(
      select examined.tid from examined where examined.is_moving order by examined.ordinality, examined.id
    ),
    array(
      select examined.group_id from examined where examined.is_moving order by examined.ordinality, examined.id
    ),
    (select coalesce(sum(examined.bytes), 0) from examined where examined.is_moving),
    (select max(examined.id) from examined where examined.is_moving)
  into groups, until_ids, passed_over, v_left, visible_from, has_more, v_tids, v_group_ids, moved_bytes, v_last_id
  from listed;

  moved := cardinality(v_tids);
  if moved = 0 then
    return;
  end if;
  dead_letter_queue_id := v_dead_letter_queue.id;
  -- The time is read after rows are locked, so after the transaction has its id. The commit horizon rests on that
  -- order.
  v_now := coalesce(p_now, clock_timestamp());
  -- Numbers are drawn in order, and under the send locks.
  v_ids := trunkline._number_dead_letters(v_dead_letter_queue.id, v_group_ids, v_last_id);
  perform trunkline._count_timeouts((p_queue).id, v_tids, null);
  perform trunkline._move_messages(p_queue, v_dead_letter_queue, v_tids, v_ids, false, v_now);
  perform trunkline._open_message_groups(v_dead_letter_queue, v_group_ids, v_ids, v_now, p_is_autocommit, v_now);
  perform trunkline._refresh_message_groups(p_queue, v_left, p_is_autocommit, v_now);
end
$$;
