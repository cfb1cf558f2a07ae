-- Stores the staged messages of the topics, or else of the queues, and returns whether none is left.
--
-- Destinations are taken in the order of their IDs, and a batch locks its groups and then its deduplication IDs, each in
-- order. Every commit therefore takes its locks in the same order, which is also that of a publish.
create or replace function trunkline._store_staged_messages(p_first_id bigint)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  -- These bound the memory: a batch has about 4 MB, or 2,000 small messages.
  v_max_batch_bytes constant integer := 4000000;
  v_message_overhead_bytes constant integer := 2000;
  v_staged record;
  v_destination_id bigint;
  v_tids tid[];
  v_bytes integer := 0;
  v_are_all_locked boolean := false;
  v_is_complete boolean := true;
begin
  for v_staged in
    select tid, destination_id, size_bytes
    from trunkline._staged_messages(p_first_id, trunkline._staged_tids())
    order by destination_id nulls first, call_id
  loop
    if v_staged.destination_id is null then
      perform trunkline._raise_deleted_destination(v_staged.tid);
    end if;
    -- The topics may add to the messages of any queue.
    exit when v_destination_id < 0 and v_staged.destination_id > 0;
    if v_staged.destination_id <> v_destination_id or v_bytes > v_max_batch_bytes then
      if v_staged.destination_id = v_destination_id and not v_are_all_locked then
        perform trunkline._lock_staged_messages(p_first_id, v_destination_id < 0);
        v_are_all_locked := true;
      end if;
      v_is_complete := trunkline._store_staged_batch(v_destination_id, v_tids) and v_is_complete;
      v_tids := null;
      v_bytes := 0;
    end if;
    v_destination_id := v_staged.destination_id;
    v_tids := v_tids || v_staged.tid;
    v_bytes := v_bytes + v_staged.size_bytes + v_message_overhead_bytes;
  end loop;
  if v_tids is null then
    return true;
  end if;
  v_is_complete := trunkline._store_staged_batch(v_destination_id, v_tids) and v_is_complete;
  return v_is_complete and v_destination_id > 0;
end
$$;

create or replace function trunkline._raise_deleted_destination(p_tid tid)
returns void
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_staged record;
begin
  select is_for_topic, account_id, name into v_staged from trunkline.staged_messages where ctid = p_tid;
  raise exception 'The % % of account % was deleted before the commit could store its messages.',
    case when v_staged.is_for_topic then 'topic' else 'queue' end, v_staged.name, v_staged.account_id
    using errcode = case when v_staged.is_for_topic then 'TQ101' else 'TQ001' end;
end
$$;

-- Takes the locks of all remaining FIFO topics, or of all remaining FIFO queues. Several batches for one destination would
-- otherwise take them out of order.
--
-- A deduplication ID that has no row is locked by inserting an expired one, which _deduplicate replaces.
create or replace function trunkline._lock_staged_messages(p_first_id bigint, p_are_topics boolean)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_part record;
  v_queue trunkline.queues;
begin
  for v_part in
    with staged as materialized (
      select destination_id, group_id, deduplication_id
      from trunkline._staged_messages(p_first_id, trunkline._staged_tids())
    ),
    -- The key is the order of _wait_for_send_locks.
    locks (destination_id, is_group, key, name) as (
      select destination_id, true, hashtextextended(group_id, destination_id), group_id from staged where group_id is not null
      union
      select destination_id, false, null, deduplication_id from staged where deduplication_id is not null
    ),
    numbered as (
      select *, row_number() over (order by destination_id, is_group desc, key, name) as number
      from locks
      where (destination_id < 0) = p_are_topics
    )
    select destination_id, is_group, array_agg(name order by number) as names
    from numbered
    group by destination_id, is_group, number / 1000
    order by min(number)
  loop
    v_queue := case
      when p_are_topics then (
        select trunkline._topic_as_queue(topic) from trunkline.topics as topic where id = v_part.destination_id and is_fifo
      )
      else (
        select trunkline._take_detour(queue, false) from trunkline.queues as queue where id = v_part.destination_id and is_fifo
      )
    end;
    continue when v_queue.id is null;
    if v_part.is_group then
      perform trunkline._wait_for_send_locks(v_queue.id, v_part.names);
    -- The lock of a group covers the IDs in its own scope.
    elsif v_queue.deduplication_scope <> 'messageGroup' then
      insert into trunkline.deduplications (queue_id, deduplication_id, scope, message_id, id, expires_at)
      select v_queue.id, unnest(v_part.names), '', gen_random_uuid(), 0, '-infinity'
      on conflict on constraint deduplications_pkey do update set id = excluded.id where false;
    end if;
  end loop;
end
$$;
