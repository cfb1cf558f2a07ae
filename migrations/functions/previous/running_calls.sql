-- A public function that is waiting for the upgrade's locks resumes with its 0.1.0 body, which calls these. The types
-- trunkline.refusal and trunkline.send_outcome can be dropped along with this file.

create or replace function trunkline._require_managed_queue(p_name text)
returns trunkline.queues
language sql
set search_path = pg_catalog, pg_temp
as $$ select trunkline._find_queue(p_name, 'manage') $$;

-- Null makes the caller fall back to _send_to_queue.
create or replace function trunkline._send_plain_message(p_queue trunkline.queues, p_body text)
returns uuid
language sql
set search_path = pg_catalog, pg_temp
as $$ select null::uuid $$;

create or replace function trunkline._send_to_queue(
  p_queue trunkline.queues, p_queue_name text, p_bodies text[], p_delays_seconds bigint[], p_attributes jsonb[],
  p_group_ids text[], p_deduplication_ids text[], p_trace_headers text[]
)
returns trunkline.send_outcome
language sql
set search_path = pg_catalog, pg_temp
as $$
  select null::trunkline.refusal, sent.message_ids, sent.sequence_numbers, null::jsonb[]
  from trunkline._send_to_queue(trunkline._find_queue(p_queue_name, 'send'), $3, $4, $5, $6, $7, $8) as sent
$$;

create or replace function trunkline._receive_messages(
  trunkline.queues, integer, integer, integer, p_raises_refusals boolean
)
returns setof trunkline.received_message
language sql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$ select * from trunkline._receive_messages($1, $2, $3, $4) $$;

create or replace function trunkline._receive_fifo_messages(
  trunkline.queues, integer[], integer, integer, text, p_raises_refusals boolean
)
returns setof trunkline.received_message
language sql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$ select * from trunkline._receive_fifo_messages($1, $2, $3, $4, $5) $$;

create or replace function trunkline._refuse_queue(p_name text, p_privilege text)
returns trunkline.refusal
language sql
set search_path = pg_catalog, pg_temp
as $$ select null::trunkline.refusal from trunkline._raise_queue_not_found(p_name, p_privilege) $$;
