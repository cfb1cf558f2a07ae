-- Removes the slots that have not been taken for five minutes and are free from the next p_pages pages, like
-- _reap_deduplications. Returns the page to continue from, or null at the end of the table.
create or replace function trunkline._reap_group_slots(
  p_pages integer,
  p_from_page bigint default 0,
  p_now timestamptz default null
)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_hashjoin = off set enable_mergejoin = off
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_first constant tid := format('(%s,0)', p_from_page);
  v_behind constant tid := format('(%s,0)', least(p_from_page + p_pages, 4294967295));
  v_tids constant tid[] := array(
    select locked.ctid
    from (
      select idle.ctid as tid, idle.taken_at
      from trunkline.group_slots as idle
      where idle.ctid >= v_first and idle.ctid < v_behind
        and idle.held_id is not null and idle.taken_at + interval '5 minutes' < v_now
        -- A message whose timeout has ended keeps the row, since an open transaction may be extending it.
        and not exists (
          select from trunkline.messages as message
          where message.queue_id = idle.queue_id and message.id = idle.held_id
            and coalesce(message.slot, 0) = idle.slot and message.receipt_nonce is not null
          offset 0
        )
      offset 0
    ) as free
    -- A receive may have taken the slot since this statement began, and the statement cannot see its message.
    cross join lateral (
      select same.ctid
      from trunkline.group_slots as same
      where same.ctid = free.tid and same.taken_at + interval '0' = free.taken_at
      for update skip locked
    ) as locked
  );
begin
  if v_tids <> '{}' then
    with removed as (delete from trunkline.group_slots where ctid = any (v_tids) returning *)
    delete from trunkline.group_slots
    where ctid = any (array(
      select (
        select first.ctid from trunkline.group_slots as first
        where (first.queue_id, first.group_id, first.slot, first.taken_at)
          = (removed.queue_id, removed.group_id, removed.slot, '-infinity')
      )
      from removed
    ));
  end if;
  return case when pg_relation_size('trunkline.group_slots') / current_setting('block_size')::integer
    > p_from_page + p_pages then p_from_page + p_pages end;
end
$$;
