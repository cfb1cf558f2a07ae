-- Returns one row that says how many of a period's messages finished in time. Like queue_latency, it outlives the
-- queue, and serves whoever may execute it.
create or replace function trunkline.queue_objective(
  queue_name text,
  since timestamptz default statement_timestamp() - interval '1 hour',
  until timestamptz default null,
  within interval default null
)
returns table (
  on_time bigint,
  late bigint,
  failed bigint,
  overdue bigint,
  share_on_time double precision,
  is_estimate boolean
)
language plpgsql
stable
rows 1
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_account_id constant text := trunkline._account_id();
begin
  if within < interval '0' then
    raise exception 'Value % for parameter within is invalid. Reason: Must not be negative.', within
      using errcode = 'TQ012';
  end if;
  return query select * from trunkline._queue_objective(v_account_id, queue_name, since, until, within);
  if found then
    return;
  elsif not exists (select from trunkline.queues where account_id = v_account_id and name = queue_name) then
    perform trunkline._raise_queue_not_found(queue_name, null);
  end if;
  raise exception 'The queue % has no objective. Pass within, or set its tag trunkline:finish-within to a time.',
    queue_name using errcode = 'TQ013';
end
$$;
