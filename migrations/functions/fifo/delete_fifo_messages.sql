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
set enable_seqscan = off
as $$
declare
  -- The transaction has its id before it reads the clock. The commit horizon rests on that order.
  v_transaction_id constant xid8 := pg_current_xact_id();
  v_ids bigint[];
  v_nonces bytea[];
  v_groups trunkline.locked_group[];
  v_now timestamptz;
  v_outcomes text[];
  v_tids tid[];
  v_ignored integer;
begin
  select array_agg(handle.id order by handle.ordinality), array_agg(handle.nonce order by handle.ordinality)
  into v_ids, v_nonces
  from trunkline._read_receipt_handles(p_receipt_handles) as handle;
  v_groups := trunkline._lock_group_rows((p_queue).id, v_ids, p_is_autocommit);
  v_now := coalesce(p_now, clock_timestamp());

  select
    array_agg(judged.outcome order by judged.ordinality),
    coalesce(array_agg(distinct judged.tid) filter (where judged.outcome = 'deleted'), '{}')
  into v_outcomes, v_tids
  from (
    select
      found.ordinality,
      found.tid,
      case
        when (
            found.receipt_nonce = found.nonce
            or trunkline._is_receipt_nonce((p_queue).receipt_key, found.given_id, found.nonce)
          ) is not true
          then 'invalid'
        when found.id is null then 'missing'
        when found.group_id not in (select locked.group_id from unnest(v_groups) as locked)
          -- As in _set_fifo_visibility: a group without a row has only expired messages, so there is nothing to
          -- lock.
          and exists (
            select
            from trunkline.message_group_names as name
            where name.queue_id = (p_queue).id and name.group_id = found.group_id
          )
          then 'busy'
        when found.visible_at > v_now and found.receipt_nonce = found.nonce then 'deleted'
        else 'stale'
      end as outcome
    -- Side by side, because a join may become a nested loop.
    from rows from (trunkline._find_messages((p_queue).id, v_ids), unnest(v_ids), unnest(v_nonces))
      as found (ordinality, id, tid, group_id, receipt_nonce, visible_at, received_at, sent_at, given_id, nonce)
  ) as judged;
  if v_tids <> '{}' then
    if (p_queue).archive_id is not null then
      perform trunkline._archive_messages(p_queue, v_tids, 'deleted', p_now);
    end if;
    v_ignored := trunkline._remove_messages((p_queue).id, v_tids, null);
  end if;

  perform trunkline._refresh_message_groups(p_queue, v_groups, p_is_autocommit, v_now);
  return coalesce(v_outcomes, '{}');
end
$$;
