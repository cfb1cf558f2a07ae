-- Returns the size of an archive, and p50, p95 and p99 of the deletes among its latest 10,000 entries.
create or replace function trunkline._report_archive(p_archive_id uuid, p_since timestamptz)
returns table (
  messages bigint,
  size_bytes bigint,
  oldest_archived_at timestamptz,
  sample_size bigint,
  waiting interval[],
  processing interval[]
)
language sql
stable
security definer
rows 1
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
  select
    totals.messages + uncounted.messages,
    totals.size_bytes + uncounted.size_bytes,
    (
      select archived_at
      from trunkline._archive_range(p_archive_id, totals.trimmed_until, 'infinity')
      order by archived_at
      limit 1
    ),
    sample.*
  from trunkline._archive_totals(p_archive_id) as totals
  cross join lateral (
    select count(*) as messages, coalesce(sum(entry.size_bytes), 0) as size_bytes
    from trunkline._archive_range(p_archive_id, totals.counted_until, 'infinity') as entry
  ) as uncounted
  cross join (
    select
      count(*),
      percentile_disc('{0.5,0.95,0.99}'::float8[]) within group (order by latest.waiting_time),
      percentile_disc('{0.5,0.95,0.99}'::float8[]) within group (order by latest.processing_time)
    from (
      select entry.outcome, entry.waiting_time, entry.processing_time
      from trunkline.archive_entries as entry
      where entry.archive_id = p_archive_id and entry.archived_at > '-infinity' and entry.archived_at > p_since
      order by entry.archived_at desc
      limit 10000
    ) as latest
    where latest.outcome = 'deleted'
  ) as sample
$$;
