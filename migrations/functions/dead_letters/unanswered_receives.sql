-- Returns whether a Consumer lost this delivery of a message during an outage. It is not inlined, so that a receive opens
-- the table only for a message that has timed out.
create or replace function trunkline._was_lost_in_outage(p_queue_id bigint, p_id bigint, p_receive_count integer)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
begin
  return exists (
    select from trunkline.outage_losses where queue_id = p_queue_id and id = p_id and receive_count = p_receive_count
  );
end
$$;

-- Returns whether a visible message's last receive ended without an outcome, as it does in a crash. Inlined.
create or replace function trunkline._is_unanswered(p_message trunkline.messages)
returns boolean
language sql
stable
return (p_message).receive_count > coalesce((p_message).receive_count_on_arrival, 0)
  and (p_message).receipt_nonce is not null
  and not trunkline._was_lost_in_outage((p_message).queue_id, (p_message).id, (p_message).receive_count);

-- Returns whether any of these messages is unanswered and has only one attempt left.
create or replace function trunkline._has_interrupted_last_attempt(p_queue trunkline.queues, p_tids tid[])
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return exists (
    select from trunkline.messages as message
    where message.ctid = any (p_tids) and message.queue_id + 0 = p_queue.id
      and trunkline._is_exhausted(message, p_queue.max_receive_count - 1) and trunkline._is_unanswered(message)
  );
end
$$;
