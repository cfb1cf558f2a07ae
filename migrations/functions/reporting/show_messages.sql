-- Returns messages by their ids, in this order, as those who look into a queue see them. Ends before the bodies are
-- more than p_max_bytes together, but returns one in any case.
create or replace function trunkline._show_messages(
  p_queue trunkline.queues,
  p_ids bigint[],
  p_max_bytes double precision,
  p_now timestamptz
)
returns table (
  id bigint,
  message_id uuid,
  state text,
  body text,
  attributes jsonb,
  sent_at timestamptz,
  visible_at timestamptz,
  first_received_at timestamptz,
  receive_count integer,
  sender_id text,
  group_id text,
  deduplication_id text,
  sequence_number text,
  dead_letter_source_arn text
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
#variable_conflict use_column
begin
  return query
  select
    message.id,
    message.message_id,
    trunkline._message_state(message, p_now),
    message.body,
    message.attributes,
    message.sent_at,
    message.visible_at,
    message.first_received_at,
    message.receive_count,
    message.sender_id,
    message.group_id,
    message.deduplication_id,
    case when (p_queue).is_fifo then trunkline._sequence_number(message.id) end,
    message.dead_letter_source_arn
  from (
    select
      found.tid,
      given.ordinality,
      -- Reads no body.
      sum(octet_length(found.body)) over (order by given.ordinality) as bytes
    from unnest(p_ids) with ordinality as given (id, ordinality)
    cross join lateral (
      select ctid as tid, body from trunkline.messages where queue_id = (p_queue).id and id = given.id limit 1
    ) as found
  ) as listed
  join trunkline.messages as message on message.ctid = listed.tid and message.queue_id + 0 = (p_queue).id
  where listed.bytes <= p_max_bytes or listed.ordinality = 1
  order by listed.ordinality;
end
$$;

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
