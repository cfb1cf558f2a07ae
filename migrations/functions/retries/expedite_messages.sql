-- Makes selected retrying and delayed messages due now. Returns a row per id, with an outcome of
-- move_tasks/selected_messages.sql, or visible for a message that is due already. Never waits.
create or replace function trunkline._expedite_selection(
  p_queue trunkline.queues,
  p_ids bigint[],
  p_now timestamptz default null
)
returns table (id bigint, outcome text)
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_hashjoin = off set enable_mergejoin = off
as $$
declare
  v_batch bigint[];
  v_due bigint[];
  v_hidden bigint[];
  v_locked record;
  v_now timestamptz;
  v_count bigint := 0;
begin
  for v_batch in select * from trunkline._id_batches(p_ids) loop
    -- Visible messages are not locked or changed, so that they and their groups keep their place in line.
    v_now := coalesce(p_now, clock_timestamp());
    v_due := array(
      select message.id
      from trunkline._find_messages((p_queue).id, v_batch) as message
      where message.visible_at <= v_now
        and message.sent_at > v_now - make_interval(secs => (p_queue).message_retention_seconds)
    );
    return query select unnest(v_due), 'visible';
    v_hidden := array(select unnest(v_batch) except select unnest(v_due));
    continue when v_hidden = '{}';

    v_locked := trunkline._lock_selected_messages(p_queue, null, v_hidden, false, p_now);
    if v_locked.tids <> '{}' then
      -- The commit horizon requires that the clock is read under the locks.
      v_now := coalesce(p_now, clock_timestamp());
      update trunkline.messages as message
      set visible_at = v_now, is_expedited = true
      where message.ctid = any (v_locked.tids) and message.queue_id + 0 = (p_queue).id and message.visible_at > v_now;
      v_count := v_count + cardinality(v_locked.tids);
      perform trunkline._announce_visibility(p_queue, v_locked.groups, v_now);
    end if;
    return query select * from unnest(v_hidden, v_locked.outcomes);
  end loop;
  perform trunkline._record_repair(p_queue, 'expedite_messages', v_count);
end
$$;
