-- One pass of an erasure by a filter. It erases what _find_matches returns, and returns the message IDs by queue.
--
-- A row that is locked or has left its place makes the pass incomplete. The caller must then repeat it, since the message
-- can be anywhere by now, under any ID.
create or replace function trunkline._erase_matches(
  p_account_id text,
  p_pattern text,
  p_filter jsonb,
  p_key text default null,
  p_job_ids uuid[] default '{}'
)
returns table (queue_name text, message_ids uuid[], is_complete boolean)
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_may_have_copies constant boolean := pg_current_xact_id_if_assigned() is not null;
  v_place record;
  v_ids bigint[];
  v_has_missed boolean := false;
begin
  for v_place in
    select * from trunkline._find_matches(p_account_id, p_pattern, p_filter, p_key, p_job_ids) as place
    order by place.is_notice, place.queue_id, place.archive_id
  loop
    perform trunkline._require_privilege(p_account_id, v_place.queue_name, 'manage');
    -- A redrive that holds a dead letter would wait for its notice, while this transaction waits for the dead letter.
    exit when v_place.is_notice and v_has_missed;
    if v_place.archive_id is not null then
      v_ids := array(select trunkline._erase_entries(v_place.archive_id, v_place.ids));
    else
      if v_may_have_copies and not v_place.is_notice and array_remove(v_place.message_keys, null) <> '{}' then
        perform trunkline._merge_and_locate(v_place.queue_id, v_place.message_ids);
      end if;
      v_ids := array(select trunkline._erase_batch(v_place.queue_id, batch) from trunkline._id_batches(v_place.ids) as batch);
    end if;
    perform trunkline._erase_unused_keys(queue.id, v_place.message_keys)
    from trunkline.queues as queue
    where queue.account_id = p_account_id and queue.name = any (v_place.source_names || v_place.queue_name);

    queue_name := v_place.queue_name;
    message_ids := array(
      select given.message_id
      from unnest(v_place.ids, v_place.message_ids) as given (id, message_id)
      where (given.id in (select unnest(v_ids))) is true
    );
    is_complete := cardinality(v_ids) = cardinality(v_place.ids);
    v_has_missed := v_has_missed or not is_complete;
    return next;
  end loop;
  if found then
    perform trunkline._erase_ended_progress(p_account_id);
  end if;
end
$$;
