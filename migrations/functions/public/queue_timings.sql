-- Returns one row with the percentiles of the messages that were deleted in a period. Like queue_history, it outlives
-- the queue, and serves whoever may execute it.
create or replace function trunkline.queue_timings(
  queue_name text,
  since timestamptz default statement_timestamp() - interval '1 hour',
  until timestamptz default null
)
returns table (
  message_count bigint,
  waiting_p50 interval,
  waiting_p95 interval,
  waiting_p99 interval,
  processing_p50 interval,
  processing_p95 interval,
  processing_p99 interval
)
language plpgsql
stable
rows 1
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  return query select * from trunkline._queue_timings(trunkline._account_id(), queue_name, since, until);
end
$$;
