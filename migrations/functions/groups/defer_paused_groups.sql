-- Sends up to p_limit paused groups of a FIFO queue to the back of the line, once they have waited for five seconds.
-- They would otherwise hold back the low-water mark, and each receive would pass all the dead rows behind them. Their
-- messages do not change. Returns whether there is more to do at once.
create or replace function trunkline._defer_paused_groups(p_queue trunkline.queues, p_limit integer, p_now timestamptz)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_groups constant trunkline.locked_group[] := array(
    select row(locked.group_id, locked.head_id, locked.ctid)::trunkline.locked_group
    from (select distinct unnest(trunkline._paused_groups(p_queue, v_now))) as paused (group_id)
    cross join lateral (
      select known.ctid as tid
      from trunkline.message_groups as known
      where known.queue_id = p_queue.id and known.group_id = paused.group_id
      order by known.changed_at desc
      limit 1
    ) as latest
    cross join lateral (
      select known.group_id, known.head_id, known.ctid
      from trunkline.message_groups as known
      where known.ctid = latest.tid and known.queue_id + 0 = p_queue.id
        and known.emptied_at + interval '0' is null and known.visible_at + interval '5 seconds' < v_now
      for update skip locked
    ) as locked
    limit p_limit
  );
begin
  if v_groups <> '{}' then
    -- The commit horizon requires that the clock is read after the rows are locked.
    perform trunkline._refresh_message_groups(p_queue, v_groups, false, coalesce(p_now, clock_timestamp()));
  end if;
  return cardinality(v_groups) = p_limit;
end
$$;
