-- A later send of a job's key takes the place of its retries, whether it comes before or after the failure.

-- Follows a job's keyed send. Discards the other messages of the key, unless they are running, locked, or successors
-- that the send has left waiting.
--
-- It cannot come first, because a send that found its key already locked could not tell whether it had waited for it.
create or replace function trunkline._supersede_retries(
  p_queue trunkline.queues,
  p_message_key text,
  p_now timestamptz default null
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_key constant trunkline.message_keys := (trunkline._take_key(p_queue, p_message_key)).latest;
  v_ids constant bigint[] := array(
    select id
    from trunkline._unfinished_messages(v_key)
    where is_received or id <> all (v_key.earlier_ids || v_key.id)
  );
begin
  if v_ids <> '{}' then
    perform trunkline._delete_selected_batch(p_queue, v_ids, false, p_now, false);
  end if;
  perform trunkline._list_as_unfinished(v_key, v_key.id);
end
$$;

-- Discards a message that the caller has just given back, if a job has sent its key again while it was held.
create or replace function trunkline._discard_if_superseded(
  p_queue trunkline.queues,
  p_message_key text,
  p_id bigint,
  p_now timestamptz
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
begin
  if (
    select known.id > p_id and p_id = any (known.unfinished_ids) and known.id = any (known.unfinished_ids)
    from trunkline.message_keys as known
    where known.queue_id = p_queue.id and known.message_key = p_message_key and known.id > 0
    order by known.id desc
    limit 1
  ) then
    perform trunkline._delete_selected_batch(p_queue, array[p_id], false, p_now, false);
  end if;
end
$$;
