-- Discards locked jobs whose key has been sent again or canceled, and whose attempt has ended without success. The
-- latest job of each key inherits their lateness. If another transaction has locked that job, the old one stays for a
-- second, so that the next send or receive can try again. It is never delivered.
--
-- Inheriting changes a job's TID. A receive therefore passes the messages that it has claimed, and gets them back.
create or replace function trunkline._discard_superseded(
  p_queue trunkline.queues,
  p_tids tid[],
  p_now timestamptz,
  p_claimed_tids tid[] default null
)
returns tid[]
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_hashjoin = off set enable_mergejoin = off
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_discarded record;
  v_heir_id bigint;
  v_heir_tid tid;
  v_tid tid;
begin
  for v_discarded in
    select message.ctid as tid, message.message_key, trunkline._due_at(message) as due_at
    from trunkline.messages as message
    where message.ctid = any (p_tids) and message.queue_id + 0 = p_queue.id
  loop
    select message.id into v_heir_id
    from trunkline.messages as message
    where message.queue_id = p_queue.id
      and message.id = (
        select known.id
        from trunkline.message_keys as known
        where known.queue_id = p_queue.id and known.message_key = v_discarded.message_key and known.id > 0
        order by known.id desc
        limit 1
      )
      and message.ctid <> all (p_tids)
      and trunkline._due_at(message) > trunkline._inherited_due_at(
        v_discarded.due_at, coalesce(message.received_at, message.visible_at), p_queue.tags, v_now
      )
    limit 1;
    continue when not found;

    select message.ctid into v_heir_tid
    from trunkline.messages as message
    where message.queue_id = p_queue.id and message.id = v_heir_id
    limit 1
    for update skip locked;
    if found then
      update trunkline.messages as message
      set inherited_due_at = least(message.inherited_due_at, v_discarded.due_at)
      where message.ctid = v_heir_tid and message.queue_id + 0 = p_queue.id
      returning message.ctid into v_tid;
      p_claimed_tids := array_replace(p_claimed_tids, v_heir_tid, v_tid);
    else
      update trunkline.messages as message
      set visible_at = v_now + interval '1 second', receipt_nonce = null
      where message.ctid = v_discarded.tid and message.queue_id + 0 = p_queue.id;
      p_tids := array_remove(p_tids, v_discarded.tid);
      perform trunkline._wake_polls(p_queue.id);
    end if;
  end loop;
  if p_queue.archive_id is not null then
    perform trunkline._archive_messages(p_queue, p_tids, 'discarded', p_now);
    perform trunkline._archive_heirs(p_queue, p_tids);
  end if;
  perform trunkline._remove_messages(p_queue.id, p_tids, 'discarded');
  return p_claimed_tids;
end
$$;

-- Discards the superseded jobs that a receive has met, except those that another transaction has locked. Returns the
-- present TIDs of the messages that it has claimed.
create or replace function trunkline._discard_superseded_candidates(
  p_queue trunkline.queues,
  p_candidates trunkline.candidate[],
  p_claimed_tids tid[],
  p_now timestamptz
)
returns tid[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_tids constant tid[] := array(
    select locked.tid
    from unnest(p_candidates) as candidate
    cross join lateral (
      -- The candidate was read without a lock, so another row can have its TID by now.
      select message.ctid as tid
      from trunkline.messages as message
      where message.ctid = candidate.tid and message.queue_id + 0 = p_queue.id and message.id + 0 = candidate.id
        and message.visible_at + interval '0' = candidate.visible_at
      for update skip locked
    ) as locked
  );
begin
  perform trunkline._count_timeouts(p_queue.id, v_tids, null);
  return trunkline._discard_superseded(p_queue, v_tids, p_now, p_claimed_tids);
end
$$;
