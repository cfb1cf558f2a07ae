-- A visibility timeout ends without a write, so it is counted by whatever takes the message next.

-- Counts the locked messages whose last delivery got no response. Returns p_now, so that an UPDATE can call it.
create or replace function trunkline._count_timeouts(p_queue_id bigint, p_tids tid[], p_now timestamptz)
returns timestamptz
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  insert into trunkline.count_deltas (queue_id, added, removed, timed_out)
  select p_queue_id, 0, 0, count(*)
  from trunkline.messages as message
  where message.ctid = any (p_tids) and message.queue_id + 0 = p_queue_id and message.receipt_nonce is not null
  having count(*) > 0;
  return p_now;
end
$$;

-- Returns a queue's timeouts since its last purge, and those that its latest sample does not have. Inlined.
create or replace function trunkline._timeout_totals(
  p_queue_id bigint,
  p_progress trunkline.queue_progress,
  p_sample trunkline.queue_statistics
)
returns table (total bigint, unsampled bigint)
language sql
stable
begin atomic
  select total, total - coalesce(case when (p_sample).queue_id = p_queue_id then (p_sample).timed_out_total end, 0)
  from (
    select coalesce((p_progress).timed_out, 0) + coalesce(sum(delta.timed_out), 0) as total
    from trunkline.count_deltas as delta
    where (delta.queue_id, delta.id) > (p_queue_id, coalesce((p_progress).folded_through, 0))
      and delta.queue_id <= p_queue_id
  ) as counted;
end;
