-- The second half of a move: the old place drains. Until then a FIFO queue gets all its messages through it.
--
--   _deduplications_to_copy, _store_deduplications   copy what only the old place knows
--   _end_move                                        old place: holds sends until its last messages have arrived
--   _complete_move                                   new home: takes sends from now on

-- Returns a FIFO queue that has moved to another database, for a server that still sends through here. The lock lets
-- _end_move wait for such sends.
--
-- Raises 55P03 for the moment in which the last messages leave, and TQ001 when the server has to send to the queue in
-- the other database.
create or replace function trunkline._require_moving_queue(p_queue_id bigint)
returns trunkline.queues
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_closed_at timestamptz;
begin
  perform pg_advisory_xact_lock_shared(hashtext('trunkline sends to moving queues'), hashint8(p_queue_id));
  select move.closed_at into v_closed_at from trunkline.queue_moves as move where move.queue_id = p_queue_id;
  if not found then
    raise exception 'The specified queue does not exist.' using errcode = 'TQ001';
  elsif v_closed_at is not null then
    raise exception 'The queue has moved to another database.' using errcode = 'lock_not_available';
  end if;
  return trunkline._require_queue(p_queue_id);
end
$$;

-- Returns the next deduplication ids to copy, and the key of the last one if there may be more. Ids claimed after
-- the handover travel with their messages.
create or replace function trunkline._deduplications_to_copy(
  p_move trunkline.queue_moves,
  p_limit integer,
  out deduplications text,
  out last_key text[]
)
language sql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
  select json_agg(page)::text, case when count(*) = p_limit then max(array[page.deduplication_id, page.scope]) end
  from (
    select known.*
    from trunkline.deduplications as known
    where known.queue_id = (p_move).queue_id
      and (known.deduplication_id, known.scope)
        > (coalesce((p_move).copied_through[1], ''), coalesce((p_move).copied_through[2], ''))
      and known.id < (p_move).copy_until_id
    order by known.deduplication_id, known.scope
    limit p_limit
  ) as page
$$;

create or replace function trunkline._store_deduplications(p_queue_id bigint, p_deduplications json)
returns void
language sql
set search_path = pg_catalog, pg_temp
as $$
  insert into trunkline.deduplications (queue_id, deduplication_id, scope, message_id, id, expires_at)
  select p_queue_id, given.deduplication_id, given.scope, given.message_id, given.id, given.expires_at
  from json_populate_recordset(null::trunkline.deduplications, p_deduplications) as given
  on conflict do nothing
$$;

-- Returns whether the old place of a queue has drained.
--
-- It holds sends only when the rest can leave at once. If that takes more than ten seconds after all, because a message
-- is locked, it accepts sends again and starts over.
create or replace function trunkline._end_move(p_queue_id bigint, p_now timestamptz default null)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_queue constant trunkline.queues := trunkline._require_queue(p_queue_id);
  v_move record;
  v_tids tid[];
begin
  select move.*, move.xmin into v_move
  from trunkline.queue_moves as move
  where move.queue_id = p_queue_id and move.handover_id is null
  for update skip locked;
  if not found or v_move.is_drained then
    return found;
  elsif v_move.closed_at is null then
    if v_move.started_at > v_now - interval '1 second'
      -- Deduplication ids that have not been copied expire after five minutes.
      or (v_move.copy_until_id is not null and v_move.started_at > v_now - interval '5 minutes')
      or exists (
        select
        from trunkline.messages as message
        where message.queue_id = p_queue_id
          and message.visible_at > '-infinity'
          and message.visible_at > v_now
          and (message.receive_count > 0 or message.received_at is not null or v_queue.is_fifo)
      )
      or v_queue.is_fifo and exists (
        select
        from trunkline.messages as message
        where message.queue_id = p_queue_id and not trunkline._is_passed_over(message)
        offset 1000
      )
      or trunkline._has_waiting_dead_letters(v_queue)
      -- A transaction that sent messages while this was the home is still open.
      or trunkline._has_earlier_senders(p_queue_id, v_move.xmin)
    then
      return false;
    end if;
    perform trunkline._limit_lock_waits(1000);
    perform pg_advisory_xact_lock(hashtext('trunkline sends to moving queues'), hashint8(p_queue_id));
    update trunkline.queue_moves as move
    set closed_at = v_now, until_id = nextval('trunkline.messages_id_seq')
    where move.queue_id = p_queue_id;
    return false;
  end if;

  -- If one of these tables seemed empty (_fold_count_deltas), the move would leave messages behind.
  lock table only trunkline.messages, only trunkline.transfers in access share mode;
  if v_queue.is_fifo then
    lock table only trunkline.message_groups in access share mode;
  end if;
  if trunkline._has_waiting_messages(p_queue_id, v_move.until_id) then
    update trunkline.queue_moves as move
    set started_at = v_now + interval '10 seconds', closed_at = null, until_id = null
    where move.queue_id = p_queue_id and v_queue.is_fifo and move.closed_at < v_now - interval '10 seconds';
    return false;
  end if;
  v_tids := array(
    select message.ctid
    from trunkline.messages as message
    where message.queue_id = p_queue_id and message.id < v_move.until_id and trunkline._is_passed_over(message)
    for update
  );
  if v_queue.archive_id is not null then
    perform trunkline._archive_messages(v_queue, v_tids, 'expired', p_now);
  end if;
  perform trunkline._remove_messages(p_queue_id, v_tids, 'expired');
  update trunkline.queue_moves as move set is_drained = true where move.queue_id = p_queue_id;
  return true;
end
$$;

-- Lets a queue forget its old place, which has drained, and points its detour at the queue itself. New messages get ids
-- above p_last_id. Returns false if the row is no longer at p_version, or its last transfer as a forwarding queue is
-- still pending.
create or replace function trunkline._complete_move(p_queue_id bigint, p_version xid, p_last_id bigint)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_detour_id bigint;
begin
  perform trunkline._draw_ids_after(1, p_last_id);
  update trunkline.queues as queue
  set moves_from = null
  where queue.id = p_queue_id
    and queue.xmin = p_version
    and not exists (select from trunkline._pending_transfer(p_queue_id))
  returning queue.detour_id into v_detour_id;
  if not found then
    return false;
  end if;
  update trunkline.queues as detour set forwards_to = '' where detour.id = v_detour_id;
  return true;
end
$$;
