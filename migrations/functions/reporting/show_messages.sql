-- Returns the stack trace of a message in a queue or its archive, or null.
create or replace function trunkline._show_stack_trace(p_queue trunkline.queues, p_id bigint)
returns text
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
begin
  return (
    select message.stack_trace
    from trunkline.messages as message
    where message.queue_id = p_queue.id and message.id = p_id
    union all
    select entry.stack_trace
    from trunkline._find_archive_entries(p_queue.archive_id, array[p_id]) as entry
    where entry.archived_at > statement_timestamp() - make_interval(secs => p_queue.archive_retention_seconds)
    limit 1
  );
end
$$;

-- Returns the result of a job in the archive, or the progress of the attempt that holds it, as JSON text or null.
create or replace function trunkline._show_job_report(
  p_queue trunkline.queues,
  p_id bigint,
  out result text,
  out progress text
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
begin
  select entry.result into result
  from trunkline._find_archive_entries(p_queue.archive_id, array[p_id]) as entry
  where entry.archived_at > statement_timestamp() - make_interval(secs => p_queue.archive_retention_seconds);

  select reported.progress into progress
  from trunkline.job_progress as reported
  where reported.id = p_id and reported.receipt_nonce = (
    select message.receipt_nonce
    from trunkline.messages as message
    where message.queue_id = p_queue.id and message.id = p_id and message.visible_at > statement_timestamp()
    limit 1
  );
end
$$;
