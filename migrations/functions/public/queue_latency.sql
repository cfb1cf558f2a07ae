-- Returns one row about the time from first being due to the delete, for the messages that were deleted in a period.
-- Like queue_timings, it outlives the queue, and serves whoever may execute it.
create or replace function trunkline.queue_latency(
  queue_name text,
  since timestamptz default statement_timestamp() - interval '1 hour',
  until timestamptz default null,
  within interval default null
)
returns table (message_count bigint, p50 interval, p95 interval, p99 interval, share_within double precision)
language plpgsql
stable
rows 1
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  return query select * from trunkline._queue_latency(trunkline._account_id(), queue_name, since, until, within);
end
$$;
