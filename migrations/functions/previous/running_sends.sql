-- A send that is waiting for the upgrade's locks resumes with its 0.2.0 body. False makes it call _send_to_queue.
create or replace function trunkline._are_plain_messages(p_queue trunkline.queues, p_bodies text[])
returns boolean
language sql
stable
return false;

-- The same body calls this first, and then has no use for the result.
create or replace function trunkline._message_id_seed()
returns text
language sql
immutable
return null::text;

-- The bodies of 0.1.0 to 0.3.0 pass a batch as separate arrays.
create or replace function trunkline._send_to_queue(
  p_queue trunkline.queues, p_bodies text[], p_delays_seconds bigint[], p_attributes jsonb[], p_group_ids text[],
  p_deduplication_ids text[], p_trace_headers text[], out message_ids uuid[], out sequence_numbers bigint[]
)
language sql
set search_path = pg_catalog, pg_temp
as $$ select * from trunkline._send_to_queue($1, trunkline._message_batch($2, null, $3, $4, $5, $6, $7)) $$;
