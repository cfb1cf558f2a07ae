-- The receive of the Consumers of 0.4.0 to 0.5.1.
create or replace function trunkline._receive_messages_for_consumer(
  p_queue_name text,
  p_finished_handles text[],
  p_limit integer,
  p_free_slots integer,
  p_visibility_timeout bigint
)
returns table (
  message_id uuid,
  receipt_handle text,
  body text,
  message_attributes jsonb,
  sender_id text,
  sent_at timestamptz,
  first_received_at timestamptz,
  receive_count integer,
  message_group_id text,
  message_deduplication_id text,
  sequence_number text,
  trace_header text,
  dead_letter_queue_source_arn text,
  report text
)
language sql
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$ select * from trunkline._receive_messages_for_consumer($1, $2, $3, $4, $5, 'single', false) $$;

-- A call of it that is waiting for the upgrade's locks resumes with its old body, which calls these two. They return
-- nothing, so the Consumer receives again.
create or replace function trunkline._receive_messages(trunkline.queues, integer, integer, integer, p_free_slots integer)
returns setof trunkline.received_message
language sql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$ select (null::trunkline.received_message).* where false $$;

create or replace function trunkline._receive_fifo_messages(
  trunkline.queues, integer[], integer, integer, p_free_slots integer
)
returns setof trunkline.received_message
language sql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$ select (null::trunkline.received_message).* where false $$;
