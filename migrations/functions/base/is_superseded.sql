-- Returns whether a job's key was sent again or canceled while this message was running. It does not lock the key.
create or replace function trunkline._is_superseded(p_queue_id bigint, p_message_key text, p_id bigint)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
begin
  return coalesce((
    select p_id <= known.superseded_until_id and p_id = any (known.unfinished_ids)
    from trunkline.message_keys as known
    where known.queue_id = p_queue_id and known.message_key = p_message_key and known.id > 0
    order by known.id desc
    limit 1
  ), false);
end
$$;

-- Returns whether a job that has never started could start after the one that has replaced it. A send leaves such a job
-- waiting if it finds it locked. It may still run while a newer job waits behind it in the same line, because senders
-- can keep that one locked.
create or replace function trunkline._is_overtaken(
  p_queue_id bigint,
  p_message_key text,
  p_id bigint,
  p_visible_at timestamptz,
  p_precedence smallint,
  p_group_id text
)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_latest_id bigint;
begin
  select case when p_id <= known.superseded_until_id and p_id = any (known.unfinished_ids) then known.id end
  into v_latest_id
  from trunkline.message_keys as known
  where known.queue_id = p_queue_id and known.message_key = p_message_key and known.id > 0
  order by known.id desc
  limit 1;
  if v_latest_id is null then
    return false;
  end if;
  return (
    select latest.id > p_id and latest.received_at is null and latest.visible_at >= p_visible_at
      and (latest.precedence, latest.group_id) is not distinct from (p_precedence, p_group_id)
    from trunkline.messages as latest
    where latest.queue_id = p_queue_id and latest.id = v_latest_id
    limit 1
  ) is not true;
end
$$;

-- Returns whether a receive must discard this message instead of delivering it. Inlined, so that only jobs and the
-- later deliveries of other keyed messages read their key.
create or replace function trunkline._is_obsolete(p_message trunkline.messages, p_is_job boolean)
returns boolean
language sql
stable
return case
  when (p_message).message_key is null then false
  when (p_message).received_at is not null
    then trunkline._is_superseded((p_message).queue_id, (p_message).message_key, (p_message).id)
  when p_is_job then trunkline._is_overtaken(
    (p_message).queue_id, (p_message).message_key, (p_message).id, (p_message).visible_at, (p_message).precedence,
    (p_message).group_id
  )
  else false
end;
