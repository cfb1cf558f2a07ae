-- Merges timings by the hour and removes them at the same ages as _reap_statistics does samples. Handles up to p_limit
-- rows of each kind, and returns how many. In an idle database it takes no lock.
create or replace function trunkline._reap_timings(p_limit integer, p_now timestamptz default null)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_tids constant tid[] := array(
    select old.ctid
    from (values (false, trunkline._merge_statistics_before(v_now)), (true, v_now - trunkline._history_retention()))
      as kind (is_hourly, before)
    cross join lateral (
      select ctid from trunkline.timing_statistics
      where is_hourly = kind.is_hourly and recorded_at > '-infinity' and recorded_at < kind.before
      order by recorded_at
      limit p_limit
    ) as old
  );
  v_row trunkline.timing_statistics;
begin
  if v_tids = '{}' or not pg_try_advisory_xact_lock(hashtext('trunkline'), hashtext('reap statistics')) then
    return 0;
  end if;
  for v_row in delete from trunkline.timing_statistics where ctid = any (v_tids) returning * loop
    continue when v_row.is_hourly;
    v_row.is_hourly := true;
    perform trunkline._add_timings(array[v_row]);
  end loop;
  return cardinality(v_tids);
end
$$;
