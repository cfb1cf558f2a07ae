-- Removes archive entries that are past their retention or have lost their queue, and adds new ones to the totals.
-- Stops after about p_limit entries and returns how many it handled. With nothing to do it takes no lock.
create or replace function trunkline._trim_archives(p_limit integer, p_now timestamptz default null)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_horizon constant timestamptz := (
    select trunkline._horizon_time(horizon, coalesce(p_now, clock_timestamp()))
    from trunkline.commit_horizon as horizon
    order by horizon.version desc
    limit 1
  );
  v_archive record;
  v_handled bigint := 0;
begin
  for v_archive in
    -- Steps backward from one archive to the next, because the dead rows are at the front of each.
    with recursive stored as (
      (select entry.archive_id from trunkline.archive_entries as entry order by entry.archive_id desc limit 1)
      union all
      select previous.archive_id
      from stored
      cross join lateral (
        select entry.archive_id
        from trunkline.archive_entries as entry
        where entry.archive_id < stored.archive_id
        order by entry.archive_id desc
        limit 1
      ) as previous
    )
    select stored.archive_id as id, kept.since
    from stored
    cross join lateral trunkline._archive_totals(stored.archive_id, p_now) as totals
    cross join lateral (
      select coalesce(v_now - make_interval(secs => max(queue.archive_retention_seconds)), 'infinity') as since
      from trunkline.queues as queue
      where queue.archive_id = stored.archive_id
    ) as kept
    where exists (select from trunkline._archive_range(stored.archive_id, totals.counted_until, v_horizon))
      or exists (select from trunkline._archive_range(stored.archive_id, totals.trimmed_until, kept.since))
  loop
    exit when not pg_try_advisory_xact_lock(hashtext('trunkline'), hashtext('trim archives'));
    v_handled := v_handled
      + trunkline._trim_archive(v_archive.id, v_archive.since, v_horizon, p_limit - v_handled, p_now);
    exit when v_handled >= p_limit;
  end loop;
  return v_handled;
end
$$;

-- Does that for one archive. Neither mark passes the commit horizon, beyond which entries can still commit.
create or replace function trunkline._trim_archive(
  p_archive_id uuid,
  p_kept_since timestamptz,
  p_horizon timestamptz,
  p_limit bigint,
  p_now timestamptz default null
)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_totals trunkline.archive_totals := trunkline._archive_totals(p_archive_id, p_now);
  v_until timestamptz;
  v_old record;
  v_new record;
begin
  select
    array_agg(entry.tid) as tids,
    greatest(count(*), sum(entry.size_bytes) / 8192) as work,
    max(entry.archived_at) as last_at,
    count(*) filter (where entry.archived_at < v_totals.counted_until) as messages,
    coalesce(sum(entry.size_bytes) filter (where entry.archived_at < v_totals.counted_until), 0) as size_bytes
  into v_old
  from (
    select *, sum(size_bytes) over (order by archived_at rows unbounded preceding) - size_bytes as earlier_bytes
    from trunkline._archive_range(p_archive_id, v_totals.trimmed_until, p_kept_since)
    order by archived_at
    limit p_limit
  ) as entry
  -- A large body counts as one entry per page.
  where entry.earlier_bytes < p_limit * 8192;
  delete from trunkline.archive_entries as entry where entry.ctid = any (v_old.tids);

  -- Entries with the same time are counted together.
  v_until := greatest(v_totals.counted_until, least(p_horizon, (
    select archived_at + interval '1 microsecond'
    from trunkline._archive_range(p_archive_id, v_totals.counted_until, p_horizon)
    order by archived_at
    offset p_limit
    limit 1
  )));
  select count(*) as messages, coalesce(sum(size_bytes), 0) as size_bytes into v_new
  from trunkline._archive_range(p_archive_id, v_totals.counted_until, v_until);

  v_totals.counted_until := v_until;
  v_totals.trimmed_until := least(coalesce(v_old.last_at, v_totals.trimmed_until), p_horizon);
  v_totals.messages := v_totals.messages - v_old.messages + v_new.messages;
  v_totals.size_bytes := v_totals.size_bytes - v_old.size_bytes + v_new.size_bytes;
  if v_totals.messages > 0 then
    insert into trunkline.archive_totals select (v_totals).*
    on conflict (archive_id) do update
    set (counted_until, trimmed_until, messages, size_bytes)
      = (excluded.counted_until, excluded.trimmed_until, excluded.messages, excluded.size_bytes);
  else
    delete from trunkline.archive_totals as totals where totals.archive_id = p_archive_id;
  end if;
  return greatest(v_old.work, v_new.messages);
end
$$;
