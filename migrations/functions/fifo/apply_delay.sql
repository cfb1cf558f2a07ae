-- Applies the delay of a FIFO queue, which has just changed, to the messages that were never received, as AWS does.
-- They are visible when the delay since their send is over, or at once when it is over already. Expedited messages stay due.
--
-- It locks the groups of all messages to which the old or the new delay still applies, and waits for them. Messages of
-- transactions that have not committed keep the delay with which they were sent.
create or replace function trunkline._apply_delay(p_queue trunkline.queues, p_now timestamptz)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_delay constant interval := make_interval(secs => (p_queue).delay_seconds);
  v_ids bigint[];
  v_groups trunkline.locked_group[];
  v_now timestamptz := coalesce(p_now, clock_timestamp());
begin
  v_ids := array(
    select message.id
    from trunkline.messages as message
    where message.queue_id = (p_queue).id
      and message.visible_at > v_now - v_delay
      and greatest(message.visible_at, message.sent_at + v_delay) > v_now
      and message.receive_count = 0
      and message.received_at is null
      and message.is_expedited is null
  );
  if v_ids = '{}' then
    return;
  end if;
  v_groups := trunkline._lock_group_rows((p_queue).id, v_ids, false);
  -- Read under the locks: low-water marks may have passed an earlier time.
  v_now := coalesce(p_now, clock_timestamp());
  update trunkline.messages as message
  set visible_at = greatest(message.sent_at + v_delay, v_now)
  where message.queue_id = (p_queue).id
    and message.id = any (v_ids)
    and message.receive_count = 0
    and message.received_at is null
    and message.is_expedited is null
    and greatest(message.visible_at, message.sent_at + v_delay) > v_now;
  perform trunkline._refresh_message_groups(p_queue, v_groups, false, v_now);
  perform trunkline._wake_polls((p_queue).id);
end
$$;
