-- Deletes the entries with these ids, and takes them out of the totals. Returns the ids of those that it has deleted.
-- It leaves what another transaction has locked, and waits only for a batch of _trim_archives.
create or replace function trunkline._erase_entries(p_archive_id uuid, p_ids bigint[])
returns setof bigint
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_hashjoin = off set enable_mergejoin = off
as $$
declare
  v_tids tid[];
  v_totals trunkline.archive_totals;
  v_counted record;
begin
  perform pg_advisory_xact_lock_shared(hashtext('trunkline'), hashtext('trim archives'));
  v_tids := array(
    select locked.tid
    from unnest(p_ids) as given (id)
    cross join lateral (
      select ctid as tid from trunkline.archive_entries where archive_id = p_archive_id and id = given.id for update skip locked
    ) as locked
  );
  select * into v_totals from trunkline.archive_totals where archive_id = p_archive_id;
  if current_setting('transaction_isolation') <> 'read committed' then
    -- This raises 40001 if maintenance has counted entries since the snapshot.
    if found then
      perform from trunkline.archive_totals where archive_id = p_archive_id for update skip locked;
    else
      insert into trunkline.archive_totals values (p_archive_id, '-infinity', 0, 0, '-infinity') on conflict do nothing;
      delete from trunkline.archive_totals where archive_id = p_archive_id;
    end if;
  end if;

  v_counted := trunkline._measure_entries(p_archive_id, v_tids, v_totals.counted_until);
  if v_counted.messages > 0 then
    perform from trunkline.archive_totals where archive_id = p_archive_id for update skip locked;
    if not found then
      return;
    end if;
    update trunkline.archive_totals
    set messages = messages - v_counted.messages, size_bytes = size_bytes - v_counted.size_bytes
    where archive_id = p_archive_id;
    delete from trunkline.archive_totals where archive_id = p_archive_id and messages <= 0;
  end if;
  return query delete from trunkline.archive_entries where ctid = any (v_tids) returning id;
end
$$;

-- Returns the number and size of those of the entries that were archived before p_until. The settings leave the planner
-- only the TIDs to find them by.
create or replace function trunkline._measure_entries(
  p_archive_id uuid,
  p_tids tid[],
  p_until timestamptz,
  out messages bigint,
  out size_bytes bigint
)
language sql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_indexscan = off
as $$
  select count(*), sum(entry.size_bytes)::bigint
  from trunkline._archive_range(p_archive_id, '-infinity', p_until) as entry
  where entry.tid = any (p_tids)
$$;
