-- Returns whether a job's key was sent again or canceled while this message was running. It does not lock the key.
create or replace function trunkline._is_superseded(p_queue_id bigint, p_message_key text, p_id bigint)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
begin
  return coalesce((
    select p_id <= known.superseded_until_id and p_id = any (known.unfinished_ids)
    from trunkline.message_keys as known
    where known.queue_id = p_queue_id and known.message_key = p_message_key and known.id > 0
    order by known.id desc
    limit 1
  ), false);
end
$$;
