-- Checks up to p_limit locations that are due, from the time p_from on, and removes those whose message has left.
-- Returns the time from which the next call goes on; null at the end. Skips rows that are locked.
create or replace function trunkline._reap_message_locations(
  p_limit integer,
  p_from timestamptz default null,
  p_now timestamptz default null
)
returns timestamptz
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_due record;
begin
  -- The tombstones have no index by name, so they are read once, in the same snapshot as the queues.
  with tombstones as materialized (
    select jsonb_object_agg(purged.name, purged.ids) as ids_by_name
    from (
      select name, jsonb_agg(queue_id) as ids from trunkline.queue_tombstones where not is_reaped group by name
    ) as purged
  )
  select
    count(*) as total,
    max(due.check_at) as last_at,
    array_agg(due.tid) filter (where holder.is_needed) as needed,
    array_agg(due.tid) filter (where holder.is_needed is not true) as obsolete
  into v_due
  from (
    select location.ctid as tid, location.*
    from trunkline.message_locations as location
    where location.check_at > '-infinity' and location.check_at between coalesce(p_from, '-infinity') and v_now
    order by location.check_at
    limit p_limit
    for update skip locked
  ) as due
  left join lateral (
    select
      -- The location is all that shows that a dead letter has gone on to another database.
      queue.forwards_to is not null and due.recorded_at > v_now - greatest(
        interval '14 days', make_interval(secs => (queue.home_columns ->> 'message_retention_seconds')::integer)
      )
        or (select true from trunkline.messages where queue_id = queue.id and id = due.id limit 1)
        or (select true from trunkline.messages where queue_id = queue.detour_id and id = due.id limit 1)
        or (select true from trunkline.archive_entries where archive_id = queue.archive_id and id = due.id limit 1)
        -- A transaction that has not seen a purge can still delete the message, which archives it.
        or queue.archive_id is not null and exists (
          select
          from jsonb_array_elements((select ids_by_name from tombstones) -> queue.name) as purged (queue_id)
          cross join lateral (
            select from trunkline.messages where queue_id = purged.queue_id::bigint and id = due.id limit 1
          ) as message
        )
        as is_needed
    from trunkline.queues as queue
    where queue.account_id = due.account_id and queue.name = due.queue_name
    limit 1
  ) as holder on true;
  if v_due.total = 0 then
    return null;
  end if;

  delete from trunkline.message_locations as location where location.ctid = any (v_due.obsolete);
  -- The interval grows fourfold, so a message that stays causes few writes.
  update trunkline.message_locations as location
  set check_at = v_now + least(greatest(3 * (v_now - location.recorded_at), interval '5 minutes'), interval '14 days')
  where location.ctid = any (v_due.needed);
  return case when v_due.total = p_limit then v_due.last_at end;
end
$$;
