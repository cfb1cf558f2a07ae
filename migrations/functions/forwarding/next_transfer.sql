-- Takes the next messages out of a forwarding queue: up to p_limit and about 4 MiB, those of a FIFO queue in order.
-- Returns them as a JSON array, with a row of _store_transfer's for each; null when there is none.
--
-- Messages that are in flight or delayed stay, and in a FIFO queue what is behind them in their group. Exhausted ones
-- go, too: the queue where they arrive has a dead-letter queue of its own.
create or replace function trunkline._take_for_transfer(
  p_queue trunkline.queues,
  p_limit integer,
  p_now timestamptz default null
)
returns text
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_now timestamptz := coalesce(p_now, clock_timestamp());
  v_claimed record;
  v_tids tid[];
  v_messages text;
  v_count bigint;
  v_source_arns text[];
begin
  p_queue.max_receive_count := null;
  if (p_queue).is_fifo then
    v_claimed := trunkline._claim_fifo_messages(
      p_queue, (select progress from trunkline._latest_progress((p_queue).id)),
      array[least(p_limit, trunkline._max_send_locks())], true, v_now, p_now
    );
  else
    select coalesce(tids, '{}') as tids into v_claimed
    from trunkline._claim_oldest(p_queue, p_limit, null, v_now, p_now);
  end if;
  if v_claimed.tids = '{}' then
    return null;
  end if;
  -- The first are never too large together, and so a FIFO group keeps its order.
  v_tids := array(
    select sized.tid
    from (
      select
        given.tid,
        given.ordinality,
        sum(octet_length(message.body) + coalesce(octet_length(message.attributes::text), 0))
          over (order by given.ordinality rows between unbounded preceding and 1 preceding) as earlier_bytes
      from unnest(v_claimed.tids) with ordinality as given (tid, ordinality)
      join trunkline.messages as message on message.ctid = given.tid and message.queue_id + 0 = (p_queue).id
    ) as sized
    where coalesce(sized.earlier_bytes, 0) < 4194304
    order by sized.ordinality
  );

  with taken as (
    delete from trunkline.messages as message
    where message.ctid = any (v_tids) and message.queue_id + 0 = (p_queue).id
    returning message.*
  )
  select json_agg(given order by given.id), count(*), array_agg(given.dead_letter_source_arn)
  into v_messages, v_count, v_source_arns
  from (
    select
      taken.id, taken.message_id, taken.sent_at, taken.first_received_at, taken.receive_count,
      taken.receive_count_on_arrival, taken.sender_id, taken.group_id, taken.deduplication_id, taken.trace_header,
      taken.dead_letter_source_arn, taken.attributes, taken.body, taken.last_error, taken.last_error_at,
      taken.last_error_attempt, taken.earlier_errors, taken.dead_lettered_at, taken.earlier_sources,
      taken.original_sent_at, taken.earlier_attempts,
      -- A time at which the message was in this queue. A dead letter was sent before it got here.
      coalesce(
        taken.received_at, case when taken.dead_letter_source_arn is null then taken.sent_at else taken.visible_at end
      ) as queued_at,
      -- A message that was sent here has claimed its deduplication id. A dead letter has not.
      (
        select known.expires_at
        from trunkline.deduplications as known
        where known.queue_id = (p_queue).id
          and known.deduplication_id = taken.deduplication_id
          and known.scope in ('', taken.group_id)
          and known.id = taken.id
        limit 1
      ) as deduplicated_until
    from taken
  ) as given;
  insert into trunkline.count_deltas (queue_id, added, removed, cause, dead_letters)
  values ((p_queue).id, 0, v_count, 'moved', trunkline._tally_dead_letters(v_source_arns, -1));
  if (p_queue).is_fifo then
    perform trunkline._refresh_message_groups(
      p_queue,
      array(
        select row(known.group_id, known.head_id, known.ctid)::trunkline.locked_group
        from trunkline.message_groups as known
        where known.ctid = any (v_claimed.group_tids) and known.queue_id + 0 = (p_queue).id
      ),
      true,
      coalesce(p_now, clock_timestamp())
    );
  end if;
  return v_messages;
end
$$;

-- Returns the next transfer of a forwarding queue. The caller stores it in the other database with _store_transfer, and
-- says so in the next call: p_taken_id is the transfer that it got last, and p_is_stored whether it is there.
--
-- Until then the queue has no other transfer, and each call returns the same one. So every step can be repeated, by any
-- server, and messages arrive in order. For p_pause other servers leave the transfer to the one that has taken it.
--
-- A transfer keeps its destination when the route changes. is_rerouted then tells the caller to settle it there with
-- _withdraw_transfer. After p_is_withdrawn its messages take the new route, as a new transfer.
--
-- Returns nulls when there is nothing to transfer to p_destination now, or another server does it.
create or replace function trunkline._next_transfer(
  p_queue_id bigint,
  p_taken_id uuid,
  p_is_stored boolean,
  p_limit integer,
  p_pause interval,
  p_now timestamptz default null,
  p_destination text default null,
  p_is_withdrawn boolean default false,
  out id uuid,
  out previous_id uuid,
  out account_id text,
  out queue_name text,
  out is_fifo boolean,
  out messages text,
  out is_rerouted boolean,
  out source_time timestamptz
)
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
#variable_conflict use_column
declare
  v_now timestamptz;
  v_queue trunkline.queues;
  v_latest trunkline.transfers;
  v_was_pending boolean;
  v_is_taken boolean;
begin
  -- Keeps out other servers, a purge and a deletion. Messages can be added meanwhile.
  select * into v_queue
  from trunkline.queues as queue
  where queue.id = p_queue_id and not starts_with(queue.account_id, '//')
  for no key update skip locked;
  if not found then
    return;
  end if;
  v_now := coalesce(p_now, clock_timestamp());
  select * into v_latest
  from trunkline.transfers as transfer
  where transfer.queue_id = p_queue_id
  order by transfer.version desc
  limit 1;

  v_was_pending := v_latest.messages is not null;
  if v_latest.taken_until > v_now and v_latest.id is distinct from p_taken_id then
    return;
  elsif v_was_pending and v_latest.id = p_taken_id and p_is_withdrawn then
    v_latest.id := gen_random_uuid();
    v_latest.destination := v_queue.forwards_to;
    if v_queue.forwards_to is null then
      -- The queue has moved here.
      perform trunkline._store_forwarded_messages(v_queue, v_latest.messages::json, p_now);
      v_latest.messages := null;
    end if;
  elsif not v_was_pending or (p_is_stored and v_latest.id = p_taken_id) then
    v_latest.messages := case
      when coalesce(v_queue.forwards_to, '') = '' then null
      when exists (
        select
        from trunkline.queue_moves as move
        where move.queue_id = p_queue_id
          and case when move.handover_id is null then trunkline._has_waiting_dead_letters(v_queue) else true end
      ) then null
      else trunkline._take_for_transfer(v_queue, p_limit, p_now)
    end;
    if v_latest.messages is not null then
      v_latest.previous_id := v_latest.id;
      v_latest.id := gen_random_uuid();
      v_latest.destination := v_queue.forwards_to;
    elsif not v_was_pending then
      return;
    end if;
  end if;
  v_is_taken := v_latest.messages is not null
    and v_latest.destination = coalesce(p_destination, nullif(v_latest.destination, ''));
  v_latest.taken_until := case when v_is_taken then v_now + p_pause else v_now end;

  if v_latest.version is null then
    insert into trunkline.transfers (queue_id, id, destination, messages, taken_until)
    values (p_queue_id, v_latest.id, v_latest.destination, v_latest.messages, v_latest.taken_until);
  else
    update trunkline.transfers as transfer
    set version = transfer.version + 1,
        id = v_latest.id,
        previous_id = v_latest.previous_id,
        destination = v_latest.destination,
        messages = v_latest.messages,
        taken_until = v_latest.taken_until
    where transfer.queue_id = p_queue_id and transfer.version = v_latest.version;
  end if;
  if v_is_taken then
    id := v_latest.id;
    previous_id := v_latest.previous_id;
    -- That of a detour begins with a slash.
    account_id := ltrim(v_queue.account_id, '/');
    queue_name := v_queue.name;
    is_fifo := v_queue.is_fifo;
    messages := v_latest.messages;
    is_rerouted := v_latest.destination is distinct from v_queue.forwards_to;
    source_time := v_now;
  end if;
end
$$;
