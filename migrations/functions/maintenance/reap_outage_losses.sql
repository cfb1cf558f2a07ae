-- Removes up to p_rows losses whose messages are gone, and returns how many it removed.
create or replace function trunkline._reap_outage_losses(p_rows integer)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_tids constant tid[] := array(
    select loss.ctid
    from trunkline.outage_losses as loss
    where (
      select true from trunkline.messages as message where message.queue_id = loss.queue_id and message.id = loss.id limit 1
    ) is null
    limit p_rows
    for update skip locked
  );
begin
  if v_tids <> '{}' then
    delete from trunkline.outage_losses where ctid = any (v_tids);
  end if;
  return cardinality(v_tids);
end
$$;
