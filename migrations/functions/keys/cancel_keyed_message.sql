-- Removes the waiting messages of a key. Returns whether there were any. One that stays locked counts as received.
create or replace function trunkline._cancel_keyed_message(
  p_queue trunkline.queues,
  p_message_key text,
  p_now timestamptz default null
)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_taken constant record := trunkline._take_key(p_queue, p_message_key);
  v_queue constant trunkline.queues := v_taken.queue;
  v_key trunkline.message_keys := v_taken.latest;
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_waiting record;
  v_outcome text;
  v_is_any_locked boolean;
  v_has_canceled boolean := false;
begin
  if v_key.id is null then
    -- A new lock needs the second row, by which it is reaped. No message has this id.
    v_key.first_sent_at := v_now;
    perform trunkline._save_key(v_key, nextval('trunkline.messages_id_seq'), v_now);
    return false;
  elsif v_key.original_id is not null and v_key.successor_due_at is not null then
    -- The archive and the metrics would otherwise show a copy as a second message.
    perform trunkline._merge_copy(v_key);
  end if;
  -- Older jobs that were redriven are listed only as unfinished.
  if cardinality(v_key.unfinished_ids) > 1 then
    v_key.earlier_ids := array_remove(array(select distinct unnest(v_key.earlier_ids || v_key.unfinished_ids)), v_key.id);
  end if;
  -- Half a second outlasts an ordinary receive or a batch of maintenance. Waiting for the lock itself could deadlock with
  -- a handler that needs one of the caller's rows.
  for v_waits in 0..25 loop
    v_is_any_locked := false;
    for v_waiting in select * from trunkline._keyed_messages(v_key) loop
      v_outcome := case
        when v_waiting.sent_at > v_now - make_interval(secs => v_queue.message_retention_seconds) then 'discarded'
        else 'expired'
      end;
      if not trunkline._drop_keyed_message(v_queue, v_waiting.id, v_outcome, v_now) then
        v_is_any_locked := true;
      elsif v_outcome = 'discarded' then
        v_has_canceled := true;
      end if;
    end loop;
    exit when not v_is_any_locked or v_waits = 25;
    perform pg_sleep(0.02);
  end loop;
  return v_has_canceled;
end
$$;
