-- Does as search_messages, but finds only the jobs in one phase: queued, running or retrying.
create or replace function trunkline._search_jobs(
  p_queue_name text,
  p_filter jsonb,
  p_limit integer,
  p_newest_first boolean,
  p_cursor text,
  p_phase text
)
returns table (messages json, examined integer, next_cursor text)
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(p_queue_name, 'peek');
  v_now constant timestamptz := clock_timestamp();
begin
  if p_limit is null or p_limit not between 1 and 1000 then
    perform trunkline._raise_invalid_number_of_messages(p_limit);
  end if;
  return query
  select
    trunkline._describe_messages(v_queue, step.ids, 'infinity', v_now, p_filter ->> 'state'), step.examined, step.next_cursor
  from trunkline._search_step(v_queue, p_filter, p_phase, p_newest_first, p_limit, p_cursor, v_now) as step;
end
$$;
