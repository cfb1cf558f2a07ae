-- Merges this transaction's copy of a keyed message. If the original still waits, the copy takes its message ID and its
-- place. Otherwise, and if this never runs, the copy stays as a successor.
create or replace function trunkline._merge_copy(p_key trunkline.message_keys)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_copy_tid tid;
  v_is_free boolean := false;
  v_original_tid tid;
  v_copy record;
  v_original record;
begin
  -- If the transaction has sent the key again, the copy has a new id, and a later run merges it.
  if p_key.transaction_id = pg_current_xact_id() and current_setting('transaction_read_only') = 'off' then
    v_copy_tid := trunkline._lock_keyed_message(p_key.queue_id, p_key.id);
  end if;
  if v_copy_tid is null then
    return;
  end if;
  -- A receive since the snapshot is no reason to fail the commit. The block always rolls back, because more than 64
  -- committed subtransactions would slow down every other session.
  begin
    v_is_free := trunkline._is_keyed_message_free(p_key.queue_id, p_key.original_id);
    raise exception 'The subtransaction is rolled back.';
  exception when raise_exception or serialization_failure then
    null;
  end;
  if v_is_free then
    v_original_tid := trunkline._lock_keyed_message(p_key.queue_id, p_key.original_id);
  end if;
  -- A successor starts its delays afresh, or every further send would be due at once as well.
  if v_original_tid is null then
    update trunkline.messages as message
    set visible_at = p_key.successor_due_at
    where message.ctid = v_copy_tid and message.queue_id + 0 = p_key.queue_id
    returning message.sent_at into p_key.first_sent_at;
  end if;
  -- This can run before the commit, and a later send must not take the message for a copy.
  update trunkline.message_keys as known
  set first_sent_at = p_key.first_sent_at, successor_due_at = null
  where known.queue_id = p_key.queue_id and known.message_key = p_key.message_key and known.id = p_key.id;
  if v_original_tid is null then
    return;
  end if;

  select precedence, group_id into v_copy from trunkline.messages where ctid = v_copy_tid and queue_id + 0 = p_key.queue_id;
  delete from trunkline.messages as message
  where message.ctid = v_original_tid and message.queue_id + 0 = p_key.queue_id
  returning message.message_id, message.visible_at, message.sent_at, message.is_preferred, message.slot,
    message.inherited_due_at, message.original_sent_at, message.earlier_attempts,
    trunkline._changes_lane(message, v_copy.precedence, v_copy.group_id) as changes_lane
  into v_original;
  update trunkline.messages as message
  set message_id = v_original.message_id,
      original_sent_at = coalesce(v_original.original_sent_at, v_original.sent_at),
      earlier_attempts = v_original.earlier_attempts,
      slot = coalesce(message.slot, v_original.slot),
      inherited_due_at = trunkline._inherited_due_at(
        least(message.inherited_due_at, v_original.inherited_due_at), message.visible_at,
        (select queue.tags from trunkline.queues as queue where queue.id = p_key.queue_id), message.sent_at
      ),
      visible_at = case
        when message.visible_at > message.sent_at then message.visible_at
        else trunkline._place_in_line(
          v_original.visible_at,
          v_original.sent_at,
          (select queue.message_retention_seconds from trunkline.queues as queue where queue.id = p_key.queue_id),
          v_original.changes_lane or message.is_preferred and v_original.is_preferred is null,
          message.sent_at
        )
      end
  where message.ctid = v_copy_tid and message.queue_id + 0 = p_key.queue_id;
  perform trunkline._record_locations(queue, array[v_original.message_id], array[p_key.id])
  from trunkline.queues as queue
  where queue.id = p_key.queue_id;
  -- This takes back the copy's count, so that the metrics show neither a send nor a delete.
  insert into trunkline.count_deltas (queue_id, added, removed) values (p_key.queue_id, -1, 0);
end
$$;

-- Runs when a transaction that has copied a keyed message commits.
create or replace function trunkline._merge_keyed_copy()
returns trigger
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
begin
  perform trunkline._merge_copy(new);
  return null;
end
$$;

-- A migration cannot create the trigger, because it runs before the function exists.
do $$
begin
  if not exists (select from pg_trigger where tgrelid = 'trunkline.message_keys'::regclass and tgname = 'merge_copy') then
    create constraint trigger merge_copy after update of id on trunkline.message_keys
    initially deferred
    for each row when (new.original_id is not null)
    execute function trunkline._merge_keyed_copy();
  end if;
end
$$;
