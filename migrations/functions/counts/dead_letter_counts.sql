-- Returns the value for count_deltas.dead_letters, given the source ARNs of dead letters that arrive (p_sign is 1) or
-- leave (-1). It is strict, so a statement without dead letters does not call it.
create or replace function trunkline._tally_dead_letters(p_source_arns text[], p_sign integer)
returns jsonb
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
begin
  return (
    select jsonb_object_agg(counted.source_name, p_sign * counted.messages)
    from (
      select split_part(arn, ':', 6) as source_name, count(*) as messages
      from unnest(p_source_arns) as arn
      where arn is not null
      group by 1
    ) as counted
  );
end
$$;

-- Adds the dead letters of deltas that are being folded to a queue's counts. p_version is the last id of the fold.
create or replace function trunkline._fold_dead_letters(p_queue_id bigint, p_tallies jsonb[], p_version bigint)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  with changed as materialized (
    select change.source_name, present.tid, coalesce(present.messages, 0) + change.messages as messages
    from (
      select entry.key as source_name, sum(entry.value::bigint) as messages
      from unnest(p_tallies) as tally, jsonb_each(tally) as entry
      group by entry.key
    ) as change
    left join lateral (
      select counted.ctid as tid, counted.messages
      from trunkline.dead_letter_counts as counted
      where counted.queue_id = p_queue_id and counted.source_name = change.source_name
      order by counted.version desc
      limit 1
    ) as present on true
    where change.messages <> 0
  ),
  outdated as (
    delete from trunkline.dead_letter_counts as counted
    where counted.ctid = any (array(select changed.tid from changed)) and counted.queue_id + 0 = p_queue_id
  )
  insert into trunkline.dead_letter_counts (queue_id, source_name, version, messages)
  select p_queue_id, changed.source_name, p_version, changed.messages from changed where changed.messages <> 0;
end
$$;

-- Returns how many messages of a queue came from one source as dead letters. Exact for the snapshot of the statement.
create or replace function trunkline._dead_letters_from(p_queue_id bigint, p_source_name text)
returns bigint
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
declare
  v_folded_through constant bigint := (select (progress).folded_through from trunkline._latest_progress(p_queue_id));
begin
  return (
    select greatest(coalesce(sum((delta.dead_letters -> p_source_name)::bigint), 0) + coalesce((
      select counted.messages
      from trunkline.dead_letter_counts as counted
      where counted.queue_id = p_queue_id and counted.source_name = p_source_name
      order by counted.version desc
      limit 1
    ), 0), 0)
    from trunkline.count_deltas as delta
    where (delta.queue_id, delta.id) > (p_queue_id, coalesce(v_folded_through, 0)) and delta.queue_id <= p_queue_id
  );
end
$$;

-- Returns the same for all sources, as an object. It has no entry for a source without dead letters.
create or replace function trunkline._dead_letters_by_source(p_queue_id bigint)
returns json
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
declare
  v_folded_through constant bigint := (select (progress).folded_through from trunkline._latest_progress(p_queue_id));
begin
  return (
    select coalesce(json_object_agg(total.source_name, total.messages), '{}')
    from (
      select part.source_name, sum(part.messages) as messages
      from (
        select counted.source_name, counted.messages
        from trunkline.dead_letter_counts as counted
        where counted.queue_id = p_queue_id
        union all
        select entry.key, entry.value::bigint
        from trunkline.count_deltas as delta, jsonb_each(delta.dead_letters) as entry
        where (delta.queue_id, delta.id) > (p_queue_id, coalesce(v_folded_through, 0)) and delta.queue_id <= p_queue_id
      ) as part
      group by part.source_name
      having sum(part.messages) > 0
    ) as total
  );
end
$$;
