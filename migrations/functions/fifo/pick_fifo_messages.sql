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
declare
  v_row record;
  v_count integer := 0;
  v_last_group_number bigint;
  v_is_blocked boolean;
begin
  still_wanted := p_wanted;
  for v_row in
    select claimed.*, leading_message.*
    from unnest(p_groups, p_requesters, p_until_ids) with ordinality
      as claimed (group_id, head_id, group_tid, requester_number, until_id, group_number)
    left join lateral (
      -- The range of (group_id, id) selects the index, as in _group_head.
      select message.id, message.ctid as tid, message.visible_at
      from trunkline.messages as message
      where message.queue_id = (p_queue).id
        and (message.group_id, message.id) >= (claimed.group_id, claimed.head_id)
        and message.group_id <= claimed.group_id
        and message.id < least(p_first_unseen_id, claimed.until_id)
        and message.deduplication_id is not null
        and message.sent_at > p_claimed_at - make_interval(secs => (p_queue).message_retention_seconds)
      order by message.group_id, message.id
      limit p_wanted[claimed.requester_number]
    ) as leading_message on true
    where claimed.group_id is not null
    order by claimed.group_number, leading_message.id
  loop
    if v_row.group_number is distinct from v_last_group_number then
      v_last_group_number := v_row.group_number;
      v_is_blocked := (v_row.visible_at <= p_claimed_at) is not true;
      if v_is_blocked then
        idle_groups := idle_groups || row(v_row.group_id, v_row.head_id, v_row.group_tid)::trunkline.locked_group;
      elsif still_wanted[v_row.requester_number] > 0 then
        used_groups := used_groups || v_row.group_id;
      end if;
    else
      v_is_blocked := v_is_blocked or v_row.visible_at > p_claimed_at;
    end if;
    continue when v_is_blocked or still_wanted[v_row.requester_number] = 0;

    v_count := v_count + 1;
    ids[v_count] := v_row.id;
    tids[v_count] := v_row.tid;
    group_tids[v_count] := v_row.group_tid;
    requester_numbers[v_count] := v_row.requester_number;
    still_wanted[v_row.requester_number] := still_wanted[v_row.requester_number] - 1;
    -- Each of the remaining groups may have as many messages as were wanted in all.
    exit when still_wanted = '{0}';
  end loop;
end
$$;
