-- Keeps the job of a locked key that waits for a retry, and returns its message ID. The retry cannot start before the
-- caller commits. Returns null if there is no such job, or if a new one has to take its place.
create or replace function trunkline._keep_retry(
  p_queue trunkline.queues,
  p_key trunkline.message_keys,
  p_now timestamptz
)
returns uuid
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_id constant bigint := (
    select max(id) from trunkline._unfinished_messages(p_key) where id > coalesce(p_key.superseded_until_id, 0)
  );
  v_retry record;
  v_sends integer;
begin
  select message.ctid as tid, message.message_id, message.visible_at into v_retry
  from trunkline.messages as message
  where message.queue_id = p_queue.id and message.id = v_id
    and case
      when message.visible_at > p_now then message.receipt_nonce is null
      -- Senders that never pause would keep a due retry locked forever.
      else coalesce(p_key.overlapping_sends, 0) < 100 or p_queue.paused_at is not null
    end
    and not trunkline._is_exhausted(message, p_queue.max_receive_count)
    and not trunkline._expires_by(p_queue, message.sent_at, greatest(message.visible_at, p_now))
  limit 1
  for update skip locked;
  if not found then
    return null;
  end if;

  -- An attempt that has timed out may still be running with older data, so it must not finish the job. The write also
  -- keeps the retry from a receive with an older snapshot. A distant one is spared, or a busy key would leave many versions.
  if v_retry.visible_at <= p_now + interval '1 minute' then
    perform trunkline._count_timeouts(p_queue.id, array[v_retry.tid], null);
    update trunkline.messages as message
    set receipt_nonce = null, interruptions = trunkline._interruptions(message)
    where ctid = v_retry.tid and queue_id + 0 = p_queue.id;
  end if;
  v_sends := case
    when v_retry.visible_at <= p_now and p_queue.paused_at is null then coalesce(p_key.overlapping_sends, 0) + 1
  end;
  if v_sends is distinct from p_key.overlapping_sends then
    update trunkline.message_keys as known
    set overlapping_sends = v_sends
    where known.queue_id = p_key.queue_id and known.message_key = p_key.message_key and known.id = p_key.id;
  end if;
  -- Receives skip the job while it is locked. Long polls must look again at the commit.
  perform trunkline._wake_polls(p_queue.id);
  return v_retry.message_id;
end
$$;
