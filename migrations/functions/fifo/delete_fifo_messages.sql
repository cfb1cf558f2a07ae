-- Deletes messages of a FIFO queue by receipt handle. Returns one outcome for each handle, in order:
--
--   deleted   the message is gone because of this handle
--   missing   it was gone already
--   stale     the visibility timeout is over, or a later receive has the message
--   invalid   not a receipt handle of this queue
--   busy      another transaction has the group; only with p_is_autocommit, which does not wait for it
--
-- When the head of a group is deleted, the next message can be received. With p_is_autocommit a group that is left
-- without a message is confirmed empty at once, if no send to it is under way (_refresh_message_groups).
create or replace function trunkline._delete_fifo_messages(
  p_queue trunkline.queues,
  p_receipt_handles text[],
  p_is_autocommit boolean default false,
  p_now timestamptz default null
)
returns text[]
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  -- The transaction has its id before it reads the clock. The commit horizon rests on that order.
  v_transaction_id constant xid8 := pg_current_xact_id();
  v_group_ids text[];
  v_groups trunkline.locked_group[];
  v_now timestamptz;
  v_outcomes text[];
  v_tids tid[];
  v_ignored integer;
begin
  select
    array_agg(distinct message.group_id collate "default"),
    array_agg(message.tid) filter (where message.receipt_nonce = handle.nonce)
  into v_group_ids, v_tids
  from trunkline._read_receipt_handles(p_receipt_handles) as handle
  cross join lateral (
    select stored.ctid as tid, stored.group_id, stored.receipt_nonce
    from trunkline.messages as stored
    where stored.queue_id = (p_queue).id and stored.id = handle.id
    limit 1
  ) as message;
  v_groups := trunkline._lock_groups((p_queue).id, v_group_ids, p_is_autocommit);
  v_now := coalesce(p_now, clock_timestamp());

  -- A message that changed before its group was locked has another TID by now.
  if cardinality(v_groups) = cardinality(v_group_ids) and cardinality(p_receipt_handles) = (
    select count(*)
    from trunkline.messages as message
    where message.ctid = any (v_tids) and message.queue_id + 0 = (p_queue).id and message.visible_at > v_now
  ) then
    v_outcomes := array_fill('deleted'::text, array[cardinality(p_receipt_handles)]);
  else
    select * into v_outcomes, v_tids
    from trunkline._judge_fifo_deletes(p_queue, p_receipt_handles, v_groups, v_now);
  end if;
  if v_tids <> '{}' then
    if (p_queue).archive_id is not null then
      perform trunkline._archive_messages(p_queue, v_tids, 'deleted', p_now);
    end if;
    v_ignored := trunkline._remove_messages((p_queue).id, v_tids, null);
  end if;

  v_ignored := trunkline._refresh_message_groups(p_queue, v_groups, p_is_autocommit, v_now);
  return coalesce(v_outcomes, '{}');
end
$$;

-- Returns the outcome of each handle, and the messages to delete. The caller has locked p_groups.
create or replace function trunkline._judge_fifo_deletes(
  p_queue trunkline.queues,
  p_receipt_handles text[],
  p_groups trunkline.locked_group[],
  p_now timestamptz,
  out outcomes text[],
  out tids tid[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  select
    array_agg(judged.outcome order by judged.ordinality),
    array_agg(distinct judged.tid) filter (where judged.outcome = 'deleted')
  into outcomes, tids
  from (
    select
      handle.ordinality,
      message.tid,
      case
        when (
            message.receipt_nonce = handle.nonce
            or trunkline._is_receipt_nonce((p_queue).receipt_key, handle.id, handle.nonce)
          ) is not true
          then 'invalid'
        when message.tid is null then 'missing'
        when message.group_id not in (select locked.group_id from unnest(p_groups) as locked)
          -- As in _set_fifo_visibility: a group without a row has only expired messages, so there is nothing to
          -- lock.
          and exists (
            select
            from trunkline.message_group_names as name
            where name.queue_id = (p_queue).id and name.group_id = message.group_id
          )
          then 'busy'
        when message.visible_at > p_now and message.receipt_nonce = handle.nonce then 'deleted'
        else 'stale'
      end as outcome
    from trunkline._read_receipt_handles(p_receipt_handles) as handle
    left join lateral (
      select stored.ctid as tid, stored.group_id, stored.receipt_nonce, stored.visible_at
      from trunkline.messages as stored
      where stored.queue_id = (p_queue).id and stored.id = handle.id
      limit 1
    ) as message on true
  ) as judged;
end
$$;
