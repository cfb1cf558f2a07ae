-- Returns queues to which messages were added or from which they were removed lately: those with the latest p_limit
-- count deltas that are not folded yet, and those whose deltas were folded after p_since (null: none). Also returns
-- what to pass as p_since the next time.
create or replace function trunkline._changed_queues(
  p_since bigint,
  p_limit integer,
  out queue_ids bigint[],
  out folded_through bigint
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
begin
  select
    horizon.horizon_delta_id,
    array(
      select recent.queue_id
      from (
        select delta.queue_id
        from trunkline.count_deltas as delta
        where delta.id > horizon.horizon_delta_id
        order by delta.id desc
        limit p_limit
      ) as recent
      union
      select progress.queue_id
      from trunkline.queue_progress as progress
      where progress.folded_through > p_since
    )
  into folded_through, queue_ids
  from trunkline.commit_horizon as horizon
  order by horizon.version desc
  limit 1;
end
$$;
