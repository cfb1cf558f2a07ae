-- While a FIFO queue moves here from another database, earlier messages of its groups are still there. So what is
-- stored here takes a detour. It goes to a forwarding queue beside the queue, from there to the old place, and comes
-- back behind the earlier ones. No client can name the forwarding queue, because its account begins with a slash.
--
-- The detour ends after the move:
--
--   _complete_move   points it at the queue, when all that has gone to the old place has come back
--   _drain_detour    moves what is left in it to the queue, and removes it
--
-- Whoever stores something in a detour holds a lock until the commit, which lets _drain_detour wait for it. This wait
-- is short, and is repeated, so that open transactions do not keep others from sending.

-- Returns the greatest id, up to p_until_id, of the messages of these groups that are on the detour of a queue. Null:
-- there is none. Servers wait for them before they send to the groups.
create or replace function trunkline._last_on_detour(p_queue_id bigint, p_group_ids text[], p_until_id bigint)
returns bigint
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_queue constant trunkline.queues := trunkline._require_home_queue(p_queue_id);
  v_until_id constant bigint := coalesce(p_until_id, 9223372036854775807);
  v_transfer text;
begin
  select pending.messages into v_transfer from trunkline._pending_transfer(v_queue.detour_id) as pending;
  -- To search the text takes a small part of the time to read it as JSON.
  if not exists (
    select from unnest(p_group_ids) as wanted (group_id) where strpos(v_transfer, to_json(wanted.group_id)::text) > 0
  ) then
    v_transfer := null;
  end if;
  return greatest(
    (
      select max(taken.id)
      from json_to_recordset(v_transfer::json) as taken (id bigint, group_id text)
      where taken.group_id = any (p_group_ids) and taken.id <= v_until_id
    ),
    (
      select max(last.id)
      from unnest(p_group_ids) as wanted (group_id)
      cross join lateral (
        select message.id
        from trunkline.messages as message
        where message.queue_id = v_queue.detour_id
          and message.group_id = wanted.group_id
          and message.id <= v_until_id
          and not trunkline._is_passed_over(message)
          and message.deduplication_id is not null
        order by message.group_id desc, message.id desc
        limit 1
      ) as last
    )
  );
end
$$;

-- Moves the messages of a detour that has ended to its queue, and removes it. Stops after about p_limit messages, and
-- keeps the detour while a transaction that has stored messages in it is open. Returns how many messages it moved.
create or replace function trunkline._drain_detour(p_detour_id bigint, p_limit integer, p_now timestamptz default null)
returns integer
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_detour trunkline.queues;
  v_queue trunkline.queues;
  v_pending record;
  v_messages json;
  v_is_locked boolean := false;
  v_moved integer := 0;
begin
  -- Keeps out other servers, a purge and a deletion.
  select * into v_detour
  from trunkline.queues as detour
  where detour.id = p_detour_id and detour.forwards_to = ''
  for no key update skip locked;
  select * into v_queue
  from trunkline.queues as queue
  where queue.account_id = ltrim(v_detour.account_id, '/') and queue.name = v_detour.name
  for no key update skip locked;
  select * into v_pending from trunkline._pending_transfer(p_detour_id);
  if v_queue.id is null or v_pending.destination <> '' then
    return 0;
  end if;
  perform trunkline._limit_lock_waits(100);
  begin
    perform pg_advisory_xact_lock(hashtext('trunkline sends to moving queues'), hashint8(p_detour_id));
    -- Transactions from before the move know the detour as an ordinary forwarding queue.
    perform pg_advisory_xact_lock(trunkline._send_lock_space(), hashint8(p_detour_id));
    -- Those that rely on row locks do not hold that one.
    v_is_locked := not trunkline._has_overflow(p_detour_id) or not trunkline._has_earlier_senders(
      p_detour_id, (select detour.xmin from trunkline.queues as detour where detour.id = p_detour_id)
    );
  exception when lock_not_available then
    null;
  end;
  delete from trunkline.transfers as transfer where transfer.queue_id = p_detour_id;
  v_messages := v_pending.messages;
  while v_moved < p_limit loop
    v_messages := coalesce(v_messages, trunkline._take_for_transfer(v_detour, p_limit, p_now)::json);
    exit when v_messages is null;
    perform trunkline._store_forwarded_messages(v_queue, v_messages, p_now);
    v_moved := v_moved + json_array_length(v_messages);
    v_messages := null;
  end loop;
  if v_is_locked and not trunkline._has_waiting_messages(p_detour_id, 9223372036854775807) then
    update trunkline.queues as queue set detour_id = null where queue.id = v_queue.id;
    delete from trunkline.queues as detour where detour.id = p_detour_id;
    perform trunkline._add_queue_tombstone(v_detour, false, coalesce(p_now, clock_timestamp()));
  end if;
  return v_moved;
exception when lock_not_available then
  return 0;
end
$$;
