-- Keeps a queue's deleted, discarded and expired messages for this long. Zero turns the archive off and empties it.
create or replace function trunkline.set_archive_retention(queue_name text, retention_seconds bigint)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline._set_archive_retention((trunkline._lock_queue(queue_name)).id, retention_seconds);
end
$$;

-- Sends copies of archived messages to their queue, in the caller's transaction. message_ids is an array of uuid or
-- text. Returns a row for each distinct id, in the order given.
create or replace function trunkline.replay_messages(queue_name text, message_ids anycompatiblearray)
returns table (message_id uuid, outcome text, new_message_id uuid)
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(queue_name, 'peek');
  v_message_ids constant uuid[] := trunkline._require_message_ids(message_ids);
  v_since timestamptz;
  v_ids bigint[];
begin
  perform trunkline._require_privilege(v_queue.account_id, v_queue.name, 'send_direct');
  v_since := trunkline._require_archive(v_queue);
  v_ids := trunkline._locate_archive_entries(v_queue.archive_id, v_message_ids, v_since);
  return query
  select
    given.message_id, case when sent.new_message_id is null then 'not_found' else 'replayed' end, sent.new_message_id
  from unnest(v_message_ids) with ordinality as given (message_id, position)
  -- A full join is never planned as a nested loop.
  full join trunkline._replay_entries(v_queue, v_ids) as sent on sent.message_id = given.message_id
  order by given.position;
end
$$;

-- Sends copies in the order of the original sends, about 16 MiB at a time. In a FIFO queue each gets a fresh
-- deduplication ID, since the original's may still be claimed.
create or replace function trunkline._replay_entries(p_queue trunkline.queues, p_ids bigint[])
returns table (message_id uuid, new_message_id uuid)
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_ids bigint[];
  v_batch record;
  v_sent record;
  v_count bigint := 0;
begin
  if (p_queue).is_fifo then
    -- The batches would take these locks out of order.
    perform trunkline._take_send_locks(
      (trunkline._take_detour(p_queue, false)).id,
      array(select entry.group_id from trunkline._find_archive_entries((p_queue).archive_id, p_ids) as entry),
      false
    );
  end if;
  for v_ids in
    select array_agg(sized.id order by sized.id)
    from (
      select entry.id, sum(octet_length(entry.body) + coalesce(octet_length(entry.attributes::text), 0))
        over (order by entry.id) / (16 * 1024 * 1024) as batch
      from trunkline._find_archive_entries((p_queue).archive_id, p_ids) as entry
    ) as sized
    group by sized.batch
    order by sized.batch
  loop
    select
      array_agg(entry.message_id) as message_ids,
      trunkline._message_batch(
        array_agg(entry.body),
        p_attributes => array_agg(nullif(entry.attributes - 'DeadLetterReason', '{}')),
        p_group_ids => array_agg(entry.group_id collate "default"),
        p_deduplication_ids => array_agg(gen_random_uuid()::text) filter (where (p_queue).is_fifo),
        p_trace_headers => array_agg(entry.trace_header)
      ) as copies
    into v_batch
    from trunkline._find_archive_entries((p_queue).archive_id, v_ids) as entry;
    continue when v_batch.message_ids is null;
    v_sent := trunkline._send_to_queue(p_queue, v_batch.copies);
    return query select * from unnest(v_batch.message_ids, v_sent.message_ids);
    v_count := v_count + cardinality(v_batch.message_ids);
  end loop;
  perform trunkline._record_repair(p_queue, 'replay_messages', v_count);
end
$$;
