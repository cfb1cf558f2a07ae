-- The two ways into a FIFO queue. Both take the send locks of the groups before sequence numbers are drawn, and hold
-- them until commit, so a group's messages are in commit order. For a duplicate they return the ids of the first send.

create or replace function trunkline._content_deduplication_id(p_body text)
returns text
language sql
stable
parallel safe
return encode(sha256(convert_to(p_body, 'UTF8')), 'hex');

-- Returns the deduplication ids, with the hash of the body in place of a missing one.
create or replace function trunkline._content_deduplication_ids(p_batch trunkline.message_batch)
returns text[]
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
begin
  return array(
    select coalesce(given.deduplication_id, trunkline._content_deduplication_id(given.body))
    from (select unnest(p_batch.bodies) as body, unnest(p_batch.deduplication_ids) as deduplication_id) as given
  );
end
$$;

-- Stores validated messages in the caller's transaction, all or none, and waits for other senders.
create or replace function trunkline._add_fifo_messages(
  p_queue trunkline.queues,
  p_batch trunkline.message_batch,
  out message_ids uuid[],
  out ids bigint[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
declare
  v_transaction_id constant xid8 := pg_current_xact_id();
  v_ignored text[];
  v_sent record;
begin
  if p_queue.detour_id is not null then
    p_queue := trunkline._take_detour(p_queue, false);
  elsif p_queue.forwards_to is not null and current_setting('transaction_isolation') <> 'read committed' then
    -- The queue may have moved here since the snapshot. Then this fails with 40001.
    perform from trunkline.queues as queue where queue.id = p_queue.id for key share;
  end if;
  if p_queue.content_based_deduplication then
    p_batch.deduplication_ids := trunkline._content_deduplication_ids(p_batch);
  elsif num_nulls(variadic p_batch.deduplication_ids) is distinct from 0 then
    raise exception 'The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly'
      using errcode = 'TQ012';
  end if;
  if trunkline._has_overflow(p_queue.id) and trunkline._held_send_locks() = '{}' and cardinality(p_batch.bodies) = 1 then
    -- A bulk sender may have this deduplication id, and need this group later. So wait for the id while holding nothing.
    begin
      perform trunkline._deduplicate(
        p_queue, p_batch.deduplication_ids, p_batch.group_ids, p_batch.message_ids, '{0}', clock_timestamp()
      );
      raise exception 'The rollback releases the id.';
    exception when raise_exception then
      null;
    end;
  end if;
  -- Only the queue's delay applies.
  p_batch.delays_seconds := null;
  v_ignored := trunkline._wait_for_send_locks(p_queue.id, p_batch.group_ids);
  v_sent := trunkline._store_fifo_messages(p_queue, p_batch, false, null);
  message_ids := v_sent.message_ids;
  ids := v_sent.ids;
end
$$;

-- Stores the server's messages, each on its own. outcomes is null when all are stored or duplicates. Otherwise it has
-- one for each message:
--
--   null                   stored, or a duplicate
--   'too_long'             over the queue's maximum size
--   'no_deduplication_id'  none given, and the queue does not make them from the content
--   'busy'                 another transaction sends to the group; only with p_is_autocommit
--
-- With p_is_autocommit it raises 55P03 when another transaction sends with the same deduplication id to another group,
-- or has locked the row of a group that is confirmed empty. The error does not say which message it is about.
create or replace function trunkline._send_fifo_messages(
  p_queue trunkline.queues,
  p_message_ids uuid[],
  p_bodies text[],
  p_sizes_bytes integer[],
  p_attributes text[],
  p_trace_headers text[],
  p_group_ids text[],
  p_deduplication_ids text[],
  p_sender_ids text[],
  p_is_autocommit boolean default false,
  p_now timestamptz default null,
  out message_ids uuid[],
  out sequence_numbers bigint[],
  out outcomes text[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
declare
  v_transaction_id constant xid8 := pg_current_xact_id();
  v_batch trunkline.message_batch := trunkline._server_batch(
    p_message_ids, p_bodies, p_attributes, p_trace_headers, p_group_ids, p_sender_ids,
    p_deduplication_ids => p_deduplication_ids
  );
  v_groups text[] := p_group_ids;
  v_busy_groups text[];
  v_sent record;
begin
  if p_queue.content_based_deduplication then
    v_batch.deduplication_ids := trunkline._content_deduplication_ids(v_batch);
  end if;
  if p_queue.maximum_message_size_bytes < any (p_sizes_bytes)
    or num_nulls(variadic v_batch.deduplication_ids) is distinct from 0
  then
    select array_agg(outcome), array_agg(group_id) filter (where outcome is null) into outcomes, v_groups
    from unnest(p_sizes_bytes, v_batch.deduplication_ids, p_group_ids) as given (size_bytes, deduplication_id, group_id),
      lateral (
        select case
          when size_bytes > p_queue.maximum_message_size_bytes then 'too_long'
          when deduplication_id is null then 'no_deduplication_id'
        end as outcome
      ) as judged;
  end if;
  v_busy_groups := trunkline._take_send_locks(p_queue.id, v_groups, p_is_autocommit);
  if outcomes is not null or v_busy_groups <> '{}' then
    select array_agg(outcome), array_agg(case when outcome is null then message_id end)
    into outcomes, v_batch.message_ids
    from (
      select message_id, coalesce(outcome, case when group_id = any (v_busy_groups) then 'busy' end) as outcome
      from unnest(p_message_ids, p_group_ids, outcomes) as given (message_id, group_id, outcome)
    ) as judged;
  end if;
  if num_nonnulls(variadic v_batch.message_ids) > 0 then
    v_sent := trunkline._store_fifo_messages(p_queue, v_batch, p_is_autocommit, p_now);
    message_ids := v_sent.message_ids;
    sequence_numbers := v_sent.ids;
  end if;
end
$$;
