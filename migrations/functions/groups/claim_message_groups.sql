-- Returns the smallest visible_at of a FIFO queue's groups from p_from to p_until. The end matters under an old
-- snapshot, where a scan would pass index entries of deleted rows.
create or replace function trunkline._oldest_ready_group(
  p_queue_id bigint,
  p_from timestamptz,
  p_until timestamptz default 'infinity'
)
returns timestamptz
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return (
    select ready.visible_at
    from trunkline.message_groups as ready
    where ready.queue_id = p_queue_id
      and ready.emptied_at is null
      and ready.visible_at >= p_from
      and ready.visible_at <= p_until
    order by ready.visible_at
    limit 1
  );
end
$$;

-- Locks and returns up to p_limit emptied groups of a FIFO queue that have a visible head, the longest visible first.
-- Looks into the p_examined groups that were emptied last, and with p_finds_stranded also finds the earlier ones. Leaves
-- out the groups in p_except, those that others have locked, and those whose head may come after a message that this
-- transaction does not see.
create or replace function trunkline._claim_emptied_groups(
  p_queue trunkline.queues,
  p_limit integer,
  p_except text[],
  p_emptied_from timestamptz,
  p_examined integer,
  p_now timestamptz,
  p_finds_stranded boolean default false
)
returns trunkline.locked_group[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_first_unseen_id constant bigint := trunkline._first_unseen_id();
  v_sent_after constant timestamptz := p_now - make_interval(secs => (p_queue).message_retention_seconds);
begin
  return array(
    select row(locked.group_id, locked.head_id, locked.ctid)::trunkline.locked_group
    from (
      select * from trunkline._latest_emptied_heads((p_queue).id, p_emptied_from, p_examined, v_sent_after)
      union
      select *
      from trunkline._stranded_heads((p_queue).id, p_emptied_from, p_examined, v_sent_after, p_now)
      where p_finds_stranded
    ) as head
    join trunkline.message_groups as locked
      on locked.ctid = head.tid and locked.queue_id + 0 = (p_queue).id
    where locked.emptied_at is not null
      and locked.group_id <> all (p_except)
      and head.visible_at <= p_now
      and head.id < v_first_unseen_id
    order by head.visible_at
    limit p_limit
    for update of locked skip locked
  );
end
$$;

-- Locks and returns up to p_limit groups of a FIFO queue that can be received from, the longest waiting first. Leaves
-- out the groups in p_except, those that others have locked, and those that became visible before p_from, which is
-- null in the first call of a receive. p_progress has the queue's low-water marks.
--
-- An emptied group may have messages: those of a send that had not committed when the group was emptied. The first call
-- looks into the 20 groups that were emptied last, and returns one of them if its head has been visible for longer than
-- all others. When no other group is left, a call looks into the thousand groups that were emptied last, and finds the
-- earlier ones by their messages.
create or replace function trunkline._claim_message_groups(
  p_queue trunkline.queues,
  p_limit integer,
  p_except text[],
  p_progress trunkline.queue_progress,
  p_from timestamptz,
  p_now timestamptz
)
returns trunkline.locked_group[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_visible_from constant timestamptz := coalesce(greatest((p_progress).visible_from, p_from), '-infinity');
  v_emptied_from constant timestamptz := (p_progress).emptied_from;
  v_groups trunkline.locked_group[];
  v_oldest_in_emptied timestamptz;
begin
  -- Nearly always there are none, and this look is the cheaper one.
  if p_from is null and exists (select from trunkline._latest_emptied_groups((p_queue).id, v_emptied_from, 1)) then
    v_oldest_in_emptied := (
      select min(head.visible_at)
      from trunkline._latest_emptied_heads(
        (p_queue).id, v_emptied_from, 20, p_now - make_interval(secs => (p_queue).message_retention_seconds)
      ) as head
    );
  end if;
  if v_oldest_in_emptied is not null
    and v_oldest_in_emptied < coalesce(trunkline._oldest_ready_group((p_queue).id, v_visible_from, p_now), p_now)
  then
    v_groups := trunkline._claim_emptied_groups(p_queue, 1, p_except, v_emptied_from, 20, p_now);
    if v_groups <> '{}' then
      return v_groups;
    end if;
  end if;

  if (p_queue).has_group_pauses is null then
    v_groups := array(
      select row(ready.group_id, ready.head_id, ready.ctid)::trunkline.locked_group
      from trunkline.message_groups as ready
      where ready.queue_id = (p_queue).id
        and ready.emptied_at is null
        and ready.visible_at >= v_visible_from
        and ready.visible_at <= p_now
        and ready.group_id <> all (p_except)
      order by ready.visible_at
      limit p_limit
      for update skip locked
    );
  else
    -- A hash table keeps many paused groups from taking quadratic time, but would slow down all other receives.
    v_groups := array(
      select row(ready.group_id, ready.head_id, ready.ctid)::trunkline.locked_group
      from trunkline.message_groups as ready
      where ready.queue_id = (p_queue).id
        and ready.emptied_at is null
        and ready.visible_at >= v_visible_from
        and ready.visible_at <= p_now
        and ready.group_id not in (select unnest(p_except))
      order by ready.visible_at
      limit p_limit
      for update skip locked
    );
  end if;
  if v_groups <> '{}' then
    return v_groups;
  end if;
  return trunkline._claim_emptied_groups(p_queue, p_limit, p_except, v_emptied_from, 1000, p_now, true);
end
$$;
