-- Removes deduplication ids whose five minutes are over, from the next p_pages pages of the table, from p_from_page on.
-- Returns how many it removed, and the page from which the next call goes on; null at the end of the table.
--
-- An index on the time would cost each send a tenth. To read the table takes a few instructions for each row, and under
-- an old snapshot a call costs the same.
create or replace function trunkline._reap_deduplications(
  p_pages integer,
  p_from_page bigint default 0,
  p_now timestamptz default null,
  out removed bigint,
  out next_page bigint
)
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_first constant tid := format('(%s,0)', p_from_page);
  v_behind constant tid := format('(%s,0)', least(p_from_page + p_pages, 4294967295));
begin
  removed := 0;
  -- In an idle database it takes no lock.
  if exists (
    select from trunkline.deduplications as known
    where known.ctid >= v_first and known.ctid < v_behind and known.expires_at <= v_now
  ) then
    with expired as (
      select known.queue_id, known.ctid as tid
      from trunkline.deduplications as known
      where known.ctid >= v_first and known.ctid < v_behind and known.expires_at <= v_now
      for update skip locked
    )
    delete from trunkline.deduplications as known
    using expired
    where known.ctid = expired.tid and known.queue_id + 0 = expired.queue_id;
    get diagnostics removed = row_count;
  end if;

  if pg_relation_size('trunkline.deduplications') > (p_from_page + p_pages) * current_setting('block_size')::integer then
    next_page := p_from_page + p_pages;
  end if;
end
$$;
