-- Picks the leading visible messages of locked groups, as many as each requester wants. p_until_ids (an exclusive
-- bound, or null) and p_requesters have one element per group. idle_groups are those without a visible message.
--
-- Volatile, so that its snapshot is taken after the groups were locked.
create or replace function trunkline._pick_fifo_messages(
  p_queue trunkline.queues,
  p_groups trunkline.locked_group[],
  p_until_ids bigint[],
  p_requesters integer[],
  p_wanted integer[],
  p_first_unseen_id bigint,
  p_claimed_at timestamptz,
  out ids bigint[],
  out tids tid[],
  out group_tids tid[],
  out requester_numbers integer[],
  out used_groups text[],
  out idle_groups trunkline.locked_group[],
  out still_wanted integer[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  select
    array_agg(examined.id order by examined.ordinality, examined.id) filter (where examined.is_taken),
    array_agg(examined.tid order by examined.ordinality, examined.id) filter (where examined.is_taken),
    array_agg(examined.group_tid order by examined.ordinality, examined.id) filter (where examined.is_taken),
    array_agg(examined.requester_number order by examined.ordinality, examined.id) filter (where examined.is_taken),
    array_agg(row(examined.group_id, examined.head_id, examined.group_tid)::trunkline.locked_group)
      filter (where examined.id is null),
    array_agg(distinct examined.group_id) filter (where examined.is_taken)
  into ids, tids, group_tids, requester_numbers, idle_groups, used_groups
  from (
    select
      claimed.*,
      visible.id,
      visible.tid,
      visible.id is not null
        and row_number() over (
          partition by claimed.requester_number, visible.id is null order by claimed.ordinality, visible.id
        ) <= p_wanted[claimed.requester_number] as is_taken
    from unnest(p_groups, p_requesters, p_until_ids) with ordinality
      as claimed (group_id, head_id, group_tid, requester_number, until_id, ordinality)
    left join lateral trunkline._visible_messages(
      (p_queue).id,
      claimed.group_id,
      claimed.head_id,
      least(p_first_unseen_id, claimed.until_id),
      p_claimed_at - make_interval(secs => (p_queue).message_retention_seconds),
      p_wanted[claimed.requester_number],
      p_claimed_at
    ) as visible on true
    where claimed.group_id is not null
  ) as examined;

  still_wanted := p_wanted;
  for v_number in 1..cardinality(p_wanted) loop
    still_wanted[v_number] := p_wanted[v_number]
      - coalesce(cardinality(array_positions(requester_numbers, v_number)), 0);
  end loop;
end
$$;
