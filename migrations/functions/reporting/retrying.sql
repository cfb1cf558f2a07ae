-- Returns the number of retrying messages in a queue's latest sample, or null if that was taken before p_since.
-- Like _queue_figures, it counts them if maintenance has stopped.
create or replace function trunkline._sampled_retrying(
  p_account_id text,
  p_queue_name text,
  p_since timestamptz default '-infinity'
)
returns bigint
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
begin
  return (
    select coalesce(
      (select retrying from trunkline._count_unsampled(queue.id, sample.in_flight + sample.delayed, statement_timestamp())),
      case
        when sample.sampled_at = (latest.progress).sampled_at then (latest.progress).retrying_sample
        else (
          select stored.retrying
          from trunkline.queue_statistics as stored
          where stored.account_id = p_account_id
            and stored.queue_name = p_queue_name
            and stored.sampled_at = sample.sampled_at
        )
      end,
      0
    )
    from trunkline.queues as queue
    left join trunkline._latest_progress(queue.id) as latest on true
    cross join lateral trunkline._latest_sample(queue, latest.progress) as sample
    where queue.account_id = p_account_id and queue.name = p_queue_name and sample.sampled_at >= p_since
  );
end
$$;

-- Returns how many of a queue's messages in flight are retrying, given the result of _queue_counts. Like that function,
-- it uses the sample when too many messages are hidden.
create or replace function trunkline._report_retrying(
  p_queue_id bigint,
  p_in_flight bigint,
  p_delayed bigint,
  p_now timestamptz
)
returns bigint
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_retrying bigint;
begin
  if p_in_flight = 0 then
    return 0;
  elsif p_in_flight + p_delayed > trunkline._max_counted_hidden() then
    select trunkline._sampled_retrying(queue.account_id, queue.name, p_now - interval '2 minutes') into v_retrying
    from trunkline.queues as queue
    where queue.id = p_queue_id;
  end if;
  if v_retrying is null then
    select counted.retrying into v_retrying
    from trunkline._count_hidden_messages(p_queue_id, p_now, null, null, 0, false) as counted;
  end if;
  return least(v_retrying, p_in_flight);
end
$$;

-- Groups the next 5,000 retrying messages by reason, for the console. Reads at most 50,000 hidden messages.
create or replace function trunkline._count_retries(p_queue trunkline.queues, out reasons json, out is_partial boolean)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_max_hidden constant integer := 50000;
  v_max_retrying constant integer := 5000;
  v_now constant timestamptz := clock_timestamp();
begin
  with scanned as materialized (
    select hidden.*
    from (
      select
        row_number() over (order by message.visible_at) as number,
        message.visible_at,
        trunkline._last_error(message.last_error, message.attributes) as error,
        trunkline._is_retrying(message, v_now)
          and message.sent_at > v_now - make_interval(secs => (p_queue).message_retention_seconds) as is_retrying
      from trunkline.messages as message
      where message.queue_id = (p_queue).id and message.visible_at > '-infinity' and message.visible_at > v_now
        and message.visible_at <= (select trunkline._in_flight_until(v_now))
      order by message.visible_at
      limit v_max_hidden
    ) as hidden
    where hidden.is_retrying or hidden.number = v_max_hidden
    limit v_max_retrying
  ),
  grouped as (
    select trunkline._failure_reason(error) as reason, count(*), trunkline._iso_time(min(visible_at)) as "nextAt"
    from scanned
    where is_retrying
    group by reason
  )
  select
    (select coalesce(json_agg(grouped), '[]') from grouped),
    count(*) = v_max_retrying or coalesce(max(number), 0) = v_max_hidden
  into reasons, is_partial
  from scanned;
end
$$;
