-- Returns those of the ids that may have begun to match a search after p_since_ms, a Unix time: the messages that have
-- since failed, been received or become due. If p_state selects the archive, they are the entries archived since.
create or replace function trunkline._changed_messages(
  p_queue trunkline.queues,
  p_state text,
  p_ids bigint[],
  p_since_ms numeric
)
returns setof bigint
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_now constant timestamptz := clock_timestamp();
begin
  if trunkline._is_archive_state(p_state) then
    return query
    select given.id
    from unnest(p_ids) as given (id)
    cross join lateral (
      select entry.archived_at
      from trunkline.archive_entries as entry
      where entry.archive_id = (p_queue).archive_id and entry.id = given.id
      order by entry.archived_at desc
      limit 1
    ) as stored
    where extract(epoch from stored.archived_at) * 1000 > p_since_ms;
  else
    return query
    select given.id
    from unnest(p_ids) as given (id)
    cross join lateral (
      select greatest(
        message.last_error_at, message.received_at, case when message.visible_at <= v_now then message.visible_at end
      ) as changed_at
      from trunkline.messages as message
      where message.queue_id = (p_queue).id and message.id = given.id
      limit 1
    ) as stored
    where extract(epoch from stored.changed_at) * 1000 > p_since_ms;
  end if;
end
$$;
