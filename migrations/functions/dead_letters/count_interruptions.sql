-- Returns the most receives in a row that went unanswered for any of these messages that has one attempt left.
create or replace function trunkline._count_interruptions(p_queue trunkline.queues, p_tids tid[])
returns integer
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  return (
    select coalesce(max(judged.interruptions), 0)
    from unnest(p_tids) as claimed (tid)
    cross join lateral (
      select greatest(message.receive_count - greatest(
        message.receive_count_on_arrival,
        -- A retried dead letter still has the errors of its earlier attempts.
        case when message.last_error_at >= message.first_received_at then message.last_error_attempt else 0 end
      ), 1) as interruptions
      from trunkline.messages as message
      where message.ctid = claimed.tid and message.queue_id + 0 = p_queue.id
        and trunkline._is_exhausted(message, p_queue.max_receive_count - 1)
        and trunkline._is_unanswered(message)
      limit 1
    ) as judged
  );
end
$$;
