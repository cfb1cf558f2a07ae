-- Returns whether a Consumer lost this delivery of a message during an outage. It is not inlined, so that a receive opens
-- the table only for a message that has timed out.
create or replace function trunkline._was_lost_in_outage(p_queue_id bigint, p_id bigint, p_receive_count integer)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
begin
  return exists (
    select from trunkline.outage_losses where queue_id = p_queue_id and id = p_id and receive_count = p_receive_count
  );
end
$$;
