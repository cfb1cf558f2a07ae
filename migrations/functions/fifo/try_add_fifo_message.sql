-- Stores one validated message in the caller's transaction, in the same steps as _add_fifo_messages but without arrays.
--
-- In an unusual case, such as a duplicate, it stores nothing and returns nulls. The caller then uses
-- _add_fifo_messages, which would begin by taking the same send lock.
create or replace function trunkline._try_add_fifo_message(
  p_queue trunkline.queues,
  p_body text,
  p_attributes jsonb,
  p_group_id text,
  p_deduplication_id text,
  p_trace_header text,
  out message_id uuid,
  out id bigint
)
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_transaction_id constant xid8 := pg_current_xact_id();
  v_id bigint;
  v_message_id uuid;
  v_now timestamptz;
  v_visible_at timestamptz;
  v_head_id bigint;
  v_is_in_use boolean;
  v_ignored text[];
begin
  if p_queue.detour_id is not null
    or current_setting('transaction_isolation') <> 'read committed'
    or trunkline._has_overflow(p_queue.id)
  then
    return;
  end if;
  if p_deduplication_id is null then
    p_deduplication_id := trunkline._content_deduplication_id(p_body);
  end if;
  v_ignored := trunkline._wait_for_send_locks(p_queue.id, array[p_group_id]);
  -- The commit horizon requires a transaction id and a write lock before the clock is read.
  lock table only trunkline.messages in row exclusive mode;
  v_now := clock_timestamp();
  v_id := nextval('trunkline.messages_id_seq');
  v_message_id := trunkline._message_id(gen_random_uuid(), p_queue.id, v_id);

  select known.head_id, known.emptied_at is null
  into v_head_id, v_is_in_use
  from trunkline.message_groups as known
  where known.queue_id = p_queue.id and known.group_id = p_group_id
  order by known.changed_at desc
  limit 1;

  insert into trunkline.deduplications (queue_id, deduplication_id, scope, message_id, id, expires_at)
  select
    p_queue.id, p_deduplication_id, trunkline._deduplication_scope(p_queue, p_group_id), v_message_id, v_id,
    v_now + trunkline._deduplication_interval()
  -- The sequence may be behind the stored ids, as _number_messages explains.
  where (v_head_id >= v_id) is not true
    and not exists (select from trunkline.messages as later where later.queue_id = p_queue.id and later.id >= v_id)
    -- After a change of scope, the id may be known under the other key.
    and not exists (
      select
      from trunkline.deduplications as earlier
      where earlier.queue_id = p_queue.id
        and earlier.deduplication_id = p_deduplication_id
        and earlier.scope in ('', p_group_id)
    )
  on conflict do nothing;
  if not found then
    return;
  end if;

  message_id := v_message_id;
  id := v_id;
  v_visible_at := v_now + make_interval(secs => p_queue.delay_seconds);
  insert into trunkline.count_deltas (queue_id, added, removed) values (p_queue.id, 1, 0);
  insert into trunkline.messages (
    queue_id, id, visible_at, sent_at, message_id, sender_id, group_id, deduplication_id, trace_header, attributes, body
  )
  values (
    p_queue.id, v_id, v_visible_at, v_now, v_message_id, p_queue.account_id, p_group_id, p_deduplication_id,
    p_trace_header, p_attributes, p_body
  );

  if v_is_in_use then
    return;
  elsif not v_is_in_use then
    if trunkline._reopen_message_groups(p_queue.id, array[p_group_id], array[v_id], v_visible_at, v_now) then
      return;
    end if;
  end if;
  perform trunkline._open_message_groups(p_queue, array[p_group_id], array[v_id], v_visible_at, false, v_now);
end
$$;
