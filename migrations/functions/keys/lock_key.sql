-- Locks a key until the transaction ends. Returns the queue as it is then, the key's row, which has nulls if the key is
-- new, and whether another transaction had the lock. These are row locks, which need no entry in the lock table.
--
-- Above read committed, it raises 40001 if the key has changed since the snapshot.
create or replace function trunkline._take_key(
  inout queue trunkline.queues,
  p_message_key text,
  out latest trunkline.message_keys,
  out has_waited boolean
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  perform from trunkline.message_keys as known
  where known.queue_id = queue.id and known.message_key = p_message_key and known.id = 0
  for update skip locked;
  has_waited := not found;
  if has_waited then
    insert into trunkline.message_keys (queue_id, message_key, id)
    values (queue.id, p_message_key, 0)
    on conflict on constraint message_keys_pkey do update set check_at = null where false;
    has_waited := not found;
  end if;
  -- By a retention period from before the wait, a live message could count as expired.
  if has_waited and current_setting('transaction_isolation') = 'read committed' then
    queue := coalesce((select present from trunkline.queues as present where present.id = queue.id), queue);
  elsif has_waited then
    perform trunkline._require_unchanged_queue(queue.id);
  end if;
  select * into latest
  from trunkline.message_keys as known
  where known.queue_id = queue.id and known.message_key = p_message_key and known.id > 0
  order by known.id desc
  limit 1
  for update;
  latest.queue_id := queue.id;
  latest.message_key := p_message_key;
end
$$;

-- Stores the row that _take_key returned, as the caller has changed it, and points it at the message p_id.
create or replace function trunkline._save_key(p_key trunkline.message_keys, p_id bigint, p_due_at timestamptz)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  -- Reaping a busy key would leave a dead version of its lock each time.
  v_check_at constant timestamptz := p_due_at + interval '5 minutes';
begin
  if p_key.id is null then
    insert into trunkline.message_keys (
      queue_id, message_key, id, first_sent_at, max_delay_seconds, check_at, transaction_id
    )
    values (
      p_key.queue_id, p_key.message_key, p_id, p_key.first_sent_at, p_key.max_delay_seconds, v_check_at,
      pg_current_xact_id()
    );
  else
    update trunkline.message_keys as known
    set id = p_id,
        first_sent_at = p_key.first_sent_at,
        max_delay_seconds = p_key.max_delay_seconds,
        check_at = v_check_at,
        transaction_id = pg_current_xact_id(),
        earlier_ids = nullif(p_key.earlier_ids, '{}'),
        original_id = p_key.original_id,
        successor_due_at = p_key.successor_due_at,
        overlapping_sends = p_key.overlapping_sends
    where known.queue_id = p_key.queue_id and known.message_key = p_key.message_key and known.id = p_key.id;
  end if;
end
$$;
