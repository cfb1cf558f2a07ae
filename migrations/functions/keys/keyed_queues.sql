-- Keys do not travel between databases. So a queue that moves takes no keys, and one that has keys does not move.

-- Returns the advisory lock that users of keys share, and that a move takes alone. Queues share 32 of them, so a
-- transaction holds a bounded number.
create or replace function trunkline._keyed_queue_lock(p_queue trunkline.queues)
returns bigint
language sql
immutable
return hashtextextended('trunkline keyed queues', hashtext((p_queue).account_id || ':' || (p_queue).name) & 31);

-- Raises 40001 if the queue has changed since the snapshot, as it does when a move begins. Such a row has an xmax. The
-- lock is rolled back, so that it delays no later change.
create or replace function trunkline._require_unchanged_queue(p_queue_id bigint)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  perform from trunkline.queues as queue where queue.id = p_queue_id and queue.xmax <> '0' for share skip locked;
  raise exception 'The queue is unchanged.';
exception when raise_exception then
  null;
end
$$;

-- Returns the queue in which the caller may use this key, and keeps it from moving until the transaction ends.
create or replace function trunkline._find_keyed_queue(p_queue_name text, p_message_key text)
returns trunkline.queues
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue trunkline.queues := trunkline._find_queue(p_queue_name, 'send');
  v_ignored text;
begin
  if coalesce(p_message_key, '') = '' then
    raise exception 'The request must contain the parameter MessageKey.' using errcode = 'TQ013';
  elsif length(p_message_key) > 256 or trunkline._has_forbidden_characters(p_message_key) then
    raise exception 'Value for parameter MessageKey is invalid. Reason: It must be 1 to 256 of the characters that are allowed in a message body.'
      using errcode = 'TQ012';
  elsif v_queue.is_fifo then
    raise exception 'The queue % is a FIFO queue, and message keys need a standard queue.', p_queue_name
      using errcode = 'TQ012';
  end if;

  v_ignored := pg_advisory_xact_lock_shared(trunkline._keyed_queue_lock(v_queue));
  if current_setting('transaction_isolation') = 'read committed' then
    v_queue := trunkline._find_queue(p_queue_name, 'send');
  else
    perform trunkline._require_unchanged_queue(v_queue.id);
  end if;
  if coalesce(v_queue.forwards_to, v_queue.moves_to) is not null then
    raise exception 'The queue % % the database %, and message keys are not forwarded.',
      p_queue_name, case when v_queue.forwards_to is null then 'is moving to' else 'forwards to' end,
      coalesce(v_queue.forwards_to, v_queue.moves_to)
      using errcode = 'TQ012', hint = 'Use the key in that database.';
  end if;
  return v_queue;
end
$$;

-- Raises TQ012 unless a queue is free of keys. Then it stays so until the caller, who has locked its row, commits.
create or replace function trunkline._require_no_keys(p_queue trunkline.queues)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set lock_timeout = '500ms'
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
begin
  perform pg_advisory_xact_lock(trunkline._keyed_queue_lock(p_queue));
  if exists (
    select
    from trunkline.message_keys as known
    cross join lateral trunkline._keyed_messages(known) as waiting
    where known.queue_id = p_queue.id and known.id > 0
  ) then
    raise exception 'The queue % has keyed messages that have not been received, and keys cannot move. Receive or cancel them first.',
      p_queue.name
      using errcode = 'TQ012';
  end if;
exception when lock_not_available then
  raise exception 'An open transaction may be sending keyed messages to the queue %. Try again when it has ended.',
    p_queue.name
    using errcode = 'TQ012';
end
$$;
