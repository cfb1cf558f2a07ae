-- Removes rows of limited_receives that no limit needs any more from the next p_pages pages, like
-- _reap_deduplications. Returns the page to continue from, or null at the end of the table.
--
-- A row stays for a minute, and until a count of held messages has seen it. The first and last rows of a seat stay as
-- long as their queue.
create or replace function trunkline._reap_spent_tokens(
  p_pages integer,
  p_from_page bigint default 0,
  p_now timestamptz default null
)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_first constant tid := format('(%s,0)', p_from_page);
  v_behind constant tid := format('(%s,0)', least(p_from_page + p_pages, 4294967295));
  v_tids constant tid[] := array(
    select old.tid
    from (
      select logged.queue_key, array_agg(logged.ctid) as tids, array_agg(logged.seat) as seats,
        array_agg(logged.version) as versions
      from trunkline.limited_receives as logged
      where logged.ctid >= v_first and logged.ctid < v_behind
        and logged.received_at not between v_now - interval '1 minute' and v_now + interval '1 minute'
      group by logged.queue_key
    ) as batch
    left join lateral (
      select stored from trunkline.queues as stored where trunkline._limits_key(receipt_key) = batch.queue_key limit 1
    ) as found (queue) on true
    cross join lateral trunkline._measure_room(found.queue, 0, '{}', v_now) as room
    cross join lateral unnest(batch.tids, batch.seats, batch.versions) as old (tid, seat, version)
    where (found.queue).id is null or (
      old.version between 2 and room.versions[old.seat] - 1
      and ((found.queue).max_in_flight is null or old.version <= room.counted_versions[old.seat])
    )
  );
begin
  -- In an idle database it takes no lock.
  if v_tids <> '{}' and pg_try_advisory_xact_lock(hashtext('trunkline'), hashtext('reap spent tokens')) then
    with removed as (
      delete from trunkline.limited_receives as logged where logged.ctid = any (v_tids)
      returning logged.queue_key, logged.seat
    )
    -- This tells _confirm_snapshot that rows are missing.
    update trunkline.limited_receives as first
    set ids = first.ids
    from (select distinct * from removed) as changed
    where (first.queue_key, first.seat, first.version) = (changed.queue_key, changed.seat, 1)
      and first.ctid <> all (v_tids);
  end if;
  return case when pg_relation_size('trunkline.limited_receives') / current_setting('block_size')::integer
    > p_from_page + p_pages then p_from_page + p_pages end;
end
$$;
