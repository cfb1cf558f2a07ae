-- Locks the received messages that it can without waiting, and changes none. Returns for each handle, in order, whether
-- another transaction has locked its message. The messages of a FIFO group share the lock on the group's row.
create or replace function trunkline._try_lock_received_messages(
  p_queue trunkline.queues,
  p_handles text[],
  p_now timestamptz default null
)
returns boolean[]
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_hashjoin = off set enable_mergejoin = off
as $$
declare
  v_sent_after constant timestamptz :=
    coalesce(p_now, clock_timestamp()) - make_interval(secs => (p_queue).message_retention_seconds);
  v_ids bigint[];
  v_groups trunkline.locked_group[];
  v_own_ids bigint[];
begin
  if (p_queue).is_fifo then
    v_ids := array(select handle.id from trunkline._read_receipt_handles(p_handles) as handle order by handle.ordinality);
    v_groups := trunkline._lock_group_rows((p_queue).id, v_ids, true);
    return array(
      select found.id is not null
        and found.group_id not in (select locked.group_id from unnest(v_groups) as locked)
        -- A group without a row has only expired messages, so there is nothing to lock.
        and exists (
          select
          from trunkline.message_group_names as name
          where name.queue_id = (p_queue).id and name.group_id = found.group_id
        )
      from trunkline._find_messages((p_queue).id, v_ids) as found
      order by found.ordinality
    );
  end if;

  v_ids := array(
    select (
      select message.id
      from trunkline.messages as message
      where message.queue_id = (p_queue).id
        and message.id = handle.id
        and trunkline._may_be_nonce_of(handle.nonce, message.message_id)
        and message.receipt_nonce is not null
        and message.sent_at > v_sent_after
      limit 1
    )
    from trunkline._read_receipt_handles(p_handles) as handle
    order by handle.ordinality
  );
  v_own_ids := array(
    select locked.id
    from unnest(v_ids) as wanted (id)
    cross join lateral (
      select message.id
      from trunkline.messages as message
      where message.queue_id = (p_queue).id and message.id = wanted.id
      limit 1
      for update skip locked
    ) as locked
  );
  -- This needs a later snapshot, or a message that was deleted in the meantime would count as locked.
  return array(
    select found.id is not null and found.id not in (select unnest(v_own_ids))
    from trunkline._find_messages((p_queue).id, v_ids) as found
    order by found.ordinality
  );
end
$$;

-- Tells a Consumer which of its messages other transactions have locked, so that it can postpone their outcomes.
create or replace function trunkline._find_locked_for_consumer(p_queue_name text, p_handles text[])
returns boolean[]
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  return trunkline._try_lock_received_messages(trunkline._find_queue(p_queue_name, 'receive'), p_handles);
end
$$;
