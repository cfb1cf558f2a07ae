-- Runs one step of a search for the messages that have a key and match a filter. It has the bounds and the cursor of
-- _search_messages. The key is no part of the filter, because bulk actions share that.
--
-- It has to scan, since message_keys lists neither dead letters nor the entries of an archive.
create or replace function trunkline._search_key(
  p_queue trunkline.queues,
  p_key text,
  p_filter jsonb,
  p_newest_first boolean,
  p_limit integer,
  p_cursor text,
  p_now timestamptz default null,
  out ids bigint[],
  out examined integer,
  out next_cursor text
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_max_examined constant integer := case when p_cursor is null then 20000 else 50000 end;
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_source constant text := trunkline._search_source(p_queue, p_filter ->> 'state', v_now);
  v_range int8range := trunkline._search_range(v_source, p_cursor);
  v_scanned bigint[];
  v_candidates bigint[];
  v_sizes integer[];
  v_bytes bigint := 0;
  v_last_id bigint;
begin
  perform trunkline._check_message_filter(p_filter);
  execute format(
    'select array_agg(id), array_agg(id) filter (where has_key), array_agg(bytes) filter (where has_key)
    from (
      select id, message_key = $4 as has_key, octet_length(body) as bytes
      from %s as message
      where id >= $2 and id < $3
      order by id %s
      limit $1
    ) as scanned',
    v_source, case when p_newest_first then 'desc' end
  )
  into v_scanned, v_candidates, v_sizes
  using v_max_examined, lower(v_range), upper(v_range), p_key;

  ids := '{}';
  v_last_id := v_scanned[v_max_examined];
  for v_index in 1 .. coalesce(cardinality(v_candidates), 0) loop
    -- A cursor that spans one row applies the filter to that row.
    ids := ids || (trunkline._search_messages(
      p_queue, p_filter, false, 1, int8range(v_candidates[v_index], v_candidates[v_index], '[]')::text, v_now
    )).ids;
    v_bytes := v_bytes + v_sizes[v_index];
    -- The limit also counts the candidates that the filter rejects, since each costs a search.
    if v_index >= p_limit or v_bytes >= 16 * 1024 * 1024 then
      v_last_id := v_candidates[v_index];
      exit;
    end if;
  end loop;

  examined := coalesce(array_position(v_scanned, v_last_id), cardinality(v_scanned), 0);
  if v_last_id is not null then
    v_range := v_range * case when p_newest_first then int8range(null, v_last_id) else int8range(v_last_id + 1, null) end;
    next_cursor := nullif(v_range, 'empty');
  end if;
end
$$;
