-- Follows a job's keyed send. Discards the other messages of the key, unless they are running, locked, or successors
-- that the send has left waiting. p_heir_id is the message ID that the send returns.
--
-- It cannot come first, because a send that found its key already locked could not tell whether it had waited for it.
create or replace function trunkline._supersede_retries(
  p_queue trunkline.queues,
  p_message_key text,
  p_now timestamptz default null,
  p_heir_id uuid default null,
  p_replaces boolean default true
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_key constant trunkline.message_keys := (trunkline._take_key(p_queue, p_message_key)).latest;
  v_job record;
  v_ids bigint[] := '{}';
  v_heirs jsonb := '{}';
begin
  for v_job in select * from trunkline._unfinished_messages(v_key) loop
    if v_job.is_received or v_job.id <> all (v_key.earlier_ids || v_key.id) then
      v_ids := v_ids || v_job.id;
    end if;
    -- Only the first send that supersedes a job names its heir. The original of a copy needs none: see _find_successor.
    if v_key.heirs ? v_job.id::text then
      v_heirs := v_heirs || jsonb_build_object(v_job.id, v_key.heirs -> v_job.id::text);
    elsif v_job.id > coalesce(v_key.superseded_until_id, 0) and v_job.id is distinct from v_key.original_id then
      v_heirs := v_heirs || jsonb_build_object(
        v_job.id, jsonb_build_object('messageId', p_heir_id, 'isReplacement', p_replaces and v_job.is_received)
      );
    end if;
  end loop;
  if v_heirs <> coalesce(v_key.heirs, '{}') then
    perform trunkline._save_heirs(v_key, nullif(v_heirs, '{}'));
  end if;
  if v_ids <> '{}' then
    perform trunkline._discard_superseded(
      p_queue, (trunkline._lock_selected_messages(p_queue, null, v_ids, false, p_now)).tids, p_now
    );
  end if;
  perform trunkline._save_unfinished(v_key, v_key.id, v_key.id - 1);
end
$$;
