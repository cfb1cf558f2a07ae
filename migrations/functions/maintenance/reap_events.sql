-- Removes up to p_rows events that are older than the retention, and returns how many it removed.
create or replace function trunkline._reap_events(p_rows integer, p_now timestamptz default null)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_expired_at constant timestamptz := coalesce(p_now, clock_timestamp())
    - coalesce((select settings.event_retention from trunkline.settings), interval '90 days');
  v_tids constant tid[] := array(
    select ctid from trunkline.event_log where occurred_at < v_expired_at order by occurred_at limit p_rows
    for update skip locked
  );
begin
  if v_tids <> '{}' then
    delete from trunkline.event_log where ctid = any (v_tids);
  end if;
  return cardinality(v_tids);
end
$$;
