-- Removes up to p_rows records of each kind, dropped and dead-lettered, and returns how many it removed. It keeps the
-- newest 10,000 of each for 14 days, so that a flood of dead letters cannot hide a lost message.
create or replace function trunkline._reap_delivery_failures(p_rows integer, p_now timestamptz default null)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_expired_at constant timestamptz := coalesce(p_now, clock_timestamp()) - interval '14 days';
  v_is_dropped boolean;
  v_tids tid[];
  v_removed bigint := 0;
begin
  foreach v_is_dropped in array array[true, false] loop
    v_tids := v_tids || array(
      select ctid
      from (
        select ctid, failed_at, row_number() over (order by failed_at desc rows unbounded preceding) as rank
        from trunkline.delivery_failures
        where (dead_letter_queue_name is null) = v_is_dropped
      ) as failure
      where rank > 10000 or failed_at < v_expired_at
      limit p_rows
    );
  end loop;
  if v_tids <> '{}' then
    delete from trunkline.delivery_failures
    where ctid = any (array(select ctid from trunkline.delivery_failures where ctid = any (v_tids) for update skip locked));
    get diagnostics v_removed = row_count;
  end if;
  return v_removed;
end
$$;
