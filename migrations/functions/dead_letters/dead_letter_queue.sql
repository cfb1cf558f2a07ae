-- Returns how many bytes of a message a move has to copy, nearly. Reads no body. Becomes part of the statement that
-- calls it.
create or replace function trunkline._stored_bytes(p_message trunkline.messages)
returns bigint
language sql
stable
parallel safe
begin atomic
  select pg_column_size((p_message).body)::bigint + coalesce(pg_column_size((p_message).attributes), 0);
end;

-- Returns how many messages one receive moves at most.
create or replace function trunkline._max_moved_messages()
returns integer
language sql
immutable
parallel safe
return 1000;

-- Returns after how many bytes of messages one receive moves no more.
create or replace function trunkline._max_moved_bytes()
returns bigint
language sql
immutable
parallel safe
return 16777216;

-- Finds the dead-letter queue of a queue, and locks its row until the transaction ends, so that it is neither purged
-- nor deleted before. Returns nulls when there is no queue to move messages to: it is gone, or it is the queue itself.
-- That is told by the name, because a purge since the receive began has given the queue another id.
--
-- is_busy tells that messages cannot move now. Another transaction purges or deletes the queue, or waits to do so, or
-- this one leaves them to maintenance.
create or replace function trunkline._lock_dead_letter_queue(
  p_queue trunkline.queues,
  out dead_letter_queue trunkline.queues,
  out is_busy boolean
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_account_id constant text := split_part((p_queue).dead_letter_target_arn, ':', 5);
  v_name constant text := split_part((p_queue).dead_letter_target_arn, ':', 6);
begin
  is_busy := (v_account_id, v_name) <> ((p_queue).account_id, (p_queue).name)
    and exists (
      select
      from trunkline.queues as queue
      where queue.account_id = v_account_id and queue.name = v_name and queue.is_fifo = (p_queue).is_fifo
    );
  if not is_busy or trunkline._defers_dead_letters() then
    return;
  end if;
  if not pg_try_advisory_xact_lock_shared(hashtext('trunkline moves'), hashtext(v_account_id || v_name)) then
    return;
  end if;
  select * into dead_letter_queue
  from trunkline.queues as queue
  where queue.account_id = v_account_id and queue.name = v_name and queue.is_fifo = (p_queue).is_fifo
  for key share skip locked;
  if dead_letter_queue.detour_id is not null then
    dead_letter_queue := trunkline._take_detour(dead_letter_queue, true);
  end if;
  is_busy := dead_letter_queue.id is null;
end
$$;

-- Waits for receives that have moved messages to a queue, and keeps others from it until the transaction ends. They
-- share the lock of its row, so whoever waits for the row alone may never get it while there are always some.
create or replace function trunkline._keep_out_dead_letters(p_queue trunkline.queues)
returns void
language sql
set search_path = pg_catalog, pg_temp
as $$
  select pg_advisory_xact_lock(hashtext('trunkline moves'), hashtext((p_queue).account_id || (p_queue).name));
$$;

-- Asks maintenance to continue a receive that left exhausted messages behind, unless it has been asked already.
create or replace function trunkline._leave_to_maintenance(p_queue_id bigint)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  insert into trunkline.unfinished_receives (queue_id)
  select p_queue_id
  where not exists (select from trunkline.unfinished_receives as unfinished where unfinished.queue_id = p_queue_id);
end
$$;
