-- Removes all that is stored of messages, in the caller's transaction, and archives nothing. message_ids is an array of
-- uuid or text. Returns a row for each distinct id, in the order given.
create or replace function trunkline.erase_messages(queue_name text, message_ids anycompatiblearray)
returns table (message_id uuid, outcome text)
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(queue_name, 'manage');
begin
  return query select * from trunkline._erase_messages(v_queue, trunkline._require_message_ids(message_ids));
end
$$;

-- A message that has left its place since it was found counts as locked, because it may be stored somewhere else now.
-- p_notice_outcome is for a message of which only a notice was found. It may have been redriven under a new ID.
create or replace function trunkline._erase_messages(
  p_queue trunkline.queues,
  p_message_ids uuid[],
  p_notice_outcome text default 'erased'
)
returns table (message_id uuid, outcome text)
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_place record;
  v_ids bigint[];
  v_locked uuid[];
  v_found uuid[];
  v_notified uuid[];
  v_keys text[];
  v_outcomes text[];
begin
  if pg_current_xact_id_if_assigned() is not null and not p_queue.is_fifo then
    perform trunkline._merge_and_locate(p_queue.id, p_message_ids);
  end if;
  -- A message stays while its notice is locked, because a later call may need it to find the notice.
  for v_place in select * from trunkline._find_copies(p_queue, p_message_ids) order by is_notice desc loop
    perform trunkline._find_queue((v_place.holder).name, 'manage');
    v_ids := array(
      select copy.id
      from unnest(v_place.ids, v_place.message_ids) as copy (id, message_id)
      where (copy.message_id in (select unnest(v_locked))) is not true
    );
    if v_place.is_archive then
      v_ids := array(select trunkline._erase_entries((v_place.holder).archive_id, v_ids));
    else
      v_ids := array(
        select erased.id
        from trunkline._id_batches(v_ids) as batch, trunkline._erase_batch((v_place.holder).id, batch) as erased (id)
      );
    end if;
    v_locked := v_locked || array(
      select copy.message_id
      from unnest(v_place.ids, v_place.message_ids) as copy (id, message_id)
      where (copy.id in (select unnest(v_ids))) is not true
    );
    v_keys := v_keys || v_place.message_keys;
    if v_place.is_notice then
      v_notified := v_notified || v_place.message_ids;
    else
      v_found := v_found || v_place.message_ids;
    end if;
  end loop;
  perform trunkline._erase_ended_progress(p_queue.account_id) where v_found || v_notified <> '{}';
  perform trunkline._erase_unused_keys(p_queue.id, v_keys);

  v_outcomes := array(
    select case
      when given.message_id in (select unnest(v_locked)) then 'locked'
      when given.message_id in (select unnest(v_found)) then 'erased'
      when trunkline._spans_databases(p_queue) or exists (
        select
        from trunkline._possible_locations(given.message_id) as location
        cross join lateral (
          select from trunkline.queues as queue
          where queue.account_id = p_queue.account_id and queue.name = location.queue_name and trunkline._spans_databases(queue)
          limit 1
        ) as spanning
      ) then 'other_database'
      when given.message_id in (select unnest(v_notified)) then p_notice_outcome
      else 'not_found'
    end
    from unnest(p_message_ids) as given (message_id)
  );
  perform trunkline._record_repair(p_queue, 'erase_messages', count(*))
  from unnest(v_outcomes) as given (outcome)
  where given.outcome in ('erased', p_notice_outcome);
  return query select * from unnest(p_message_ids, v_outcomes);
end
$$;

-- Deletes the messages that it can lock at once, in any state, and returns their ids. _lock_selected_messages would leave
-- those that have expired or been purged.
create or replace function trunkline._erase_batch(p_queue_id bigint, p_ids bigint[])
returns setof bigint
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_hashjoin = off set enable_mergejoin = off
as $$
declare
  -- It is null for the contents from before a purge, which have no counts or groups to keep right.
  v_queue constant trunkline.queues := (select queue from trunkline.queues as queue where queue.id = p_queue_id);
  v_groups trunkline.locked_group[];
  v_group_ids text[];
  v_message record;
  v_tids tid[];
begin
  -- The transaction has its id before it reads the clock. The commit horizon rests on that order.
  perform pg_current_xact_id();
  -- As in cancel_messages, so that a transactional handler does not wait for this transaction.
  perform pg_advisory_xact_lock_shared(trunkline._cancel_lock(p_queue_id));
  if v_queue.is_fifo then
    v_groups := trunkline._lock_group_rows(p_queue_id, p_ids, true);
    v_group_ids := array(select locked.group_id from unnest(v_groups) as locked);
  end if;
  for v_message in
    select locked.*
    from unnest(p_ids) as given (id)
    cross join lateral (
      select message.ctid as tid, message.id, message.message_key, message.receipt_nonce
      from trunkline.messages as message
      where message.queue_id = p_queue_id and message.id = given.id
        and (
          v_queue.is_fifo is not true or message.group_id = any (v_group_ids)
          -- A group without a row has only expired messages.
          or (
            select true from trunkline.message_groups as known
            where known.queue_id = p_queue_id and known.group_id = message.group_id
            limit 1
          ) is null
        )
      limit 1
      for update of message skip locked
    ) as locked
  loop
    -- An open send of the key may have copied the message, and a report of progress may be about to commit.
    continue when v_message.message_key is not null and not trunkline._try_to_lock_key(p_queue_id, v_message.message_key);
    if v_message.receipt_nonce is not null and trunkline._is_job(v_queue) then
      continue when not pg_try_advisory_xact_lock(trunkline._progress_lock(v_message.id));
    end if;
    v_tids := v_tids || v_message.tid;
    return next v_message.id;
  end loop;

  if v_tids is null then
    return;
  elsif v_queue.id is null then
    delete from trunkline.messages where ctid = any (v_tids);
    return;
  end if;
  perform trunkline._note_canceled_handles(p_queue_id, v_tids);
  perform trunkline._remove_messages(p_queue_id, v_tids, 'discarded');
  if v_queue.is_fifo then
    perform trunkline._refresh_message_groups(v_queue, v_groups, false, clock_timestamp());
  end if;
end
$$;

-- Deletes all progress in an account whose message is gone, which maintenance would do within a minute. After a redrive,
-- nothing leads from a job to the progress of its earlier attempts.
create or replace function trunkline._erase_ended_progress(p_account_id text)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_tids constant tid[] := array(
    select reported.ctid
    from trunkline.job_progress as reported
    where (select true from trunkline.messages where queue_id = reported.queue_id and id = reported.id limit 1) is null
      -- A purge gives a queue another id.
      and coalesce((select account_id from trunkline.queues where id = reported.queue_id), p_account_id) = p_account_id
    for update of reported skip locked
  );
begin
  delete from trunkline.job_progress where ctid = any (v_tids);
end
$$;
