-- Goes on where a receive ended because it had met too many exhausted messages or idle groups. Meets the next ones as
-- another receive would, and returns no message. The claim leaves a row again when there may be more. Returns whether
-- there was such a receive.
create or replace function trunkline._finish_receive(p_now timestamptz default null)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue_id constant bigint := (
    select unfinished.queue_id from trunkline.unfinished_receives as unfinished order by unfinished.id limit 1
  );
  v_queue trunkline.queues;
  v_progress trunkline.queue_progress;
  v_now timestamptz;
begin
  if v_queue_id is null
    or not pg_try_advisory_xact_lock(hashtext('trunkline'), hashtext('finish receives'))
  then
    return false;
  end if;
  delete from trunkline.unfinished_receives as unfinished where unfinished.queue_id = v_queue_id;
  select * into v_queue from trunkline.queues as queue where queue.id = v_queue_id;
  if not found then
    return true;
  end if;

  v_now := coalesce(p_now, clock_timestamp());
  if v_queue.is_fifo then
    perform trunkline._claim_fifo_messages(v_queue, array[1], true, v_now, p_now);
    return true;
  end if;
  select * into v_progress
  from trunkline.queue_progress as progress
  where progress.queue_id = v_queue_id
  order by progress.version desc
  limit 1;
  if v_queue.has_noisy_groups then
    perform trunkline._claim_preferred_messages(v_queue, 1, v_progress.preferred_from, v_now, p_now);
  end if;
  perform trunkline._claim_live_messages(
    v_queue, 1, trunkline._receive_start(v_progress, v_queue.message_retention_seconds), v_now, p_now
  );
  return true;
end
$$;
