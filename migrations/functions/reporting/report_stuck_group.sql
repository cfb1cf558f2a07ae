-- Returns a FIFO group whose first message is failing in this queue: it has a recorded error or, since SQS clients
-- record none, three receives. Checks 1,000 blocked groups and the next 10 in line, and picks the most received.
create or replace function trunkline._report_stuck_group(p_queue_id bigint, p_now timestamptz)
returns text
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_ready_from constant timestamptz := (
    select (progress).visible_from from trunkline._latest_progress(p_queue_id)
  );
  v_paused_groups constant text[] := (
    select trunkline._paused_groups(queue, p_now) from trunkline.queues as queue where id = p_queue_id
  );
begin
  return (
    select candidate.group_id
    from (
      (
        select group_id, head_id
        from trunkline.message_groups
        where queue_id = p_queue_id and emptied_at is null and visible_at > p_now
        order by visible_at desc
        limit 1000
      )
      union all
      (
        select group_id, head_id
        from trunkline.message_groups
        where queue_id = p_queue_id
          and emptied_at is null
          and visible_at between coalesce(v_ready_from, '-infinity') and p_now
          and group_id not in (select unnest(v_paused_groups))
        order by visible_at
        limit 10
      )
    ) as candidate
    cross join lateral (
      select
        receive_count - coalesce(receive_count_on_arrival, 0) as receives,
        last_error_at > coalesce(dead_lettered_at, sent_at) as has_failed
      from trunkline.messages
      where queue_id = p_queue_id and id = candidate.head_id
      limit 1
    ) as head
    where (head.has_failed or head.receives >= 3) and candidate.group_id not in (select unnest(v_paused_groups))
    order by head.receives desc, candidate.head_id
    limit 1
  );
end
$$;
