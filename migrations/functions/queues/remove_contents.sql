-- Writes a tombstone for the contents under a queue's present id, so that they are reaped. Removes what says which of
-- its groups are noisy. The caller has the row of the queue locked, as whoever adds to it.
create or replace function trunkline._add_queue_tombstone(
  p_queue trunkline.queues,
  p_is_deleted boolean,
  p_now timestamptz
)
returns void
language sql
set search_path = pg_catalog, pg_temp
as $$
  insert into trunkline.queue_tombstones
    (queue_id, account_id, name, is_deleted, added_at)
  values ((p_queue).id, (p_queue).account_id, (p_queue).name, p_is_deleted, p_now);
  insert into trunkline.former_queues (queue_id, account_id, queue_name, ended_at)
  values ((p_queue).id, (p_queue).account_id, (p_queue).name, p_now);
  delete from trunkline.noisy_groups as noisy where noisy.queue_id = (p_queue).id;
  delete from trunkline.preference_scans as scan where scan.queue_id = (p_queue).id;
$$;

-- Empties a queue by giving it a new id, which it returns. What was sent before stays under the old id, also delayed
-- and in-flight messages. Raises TQ001 when the queue is gone, TQ003 during the cooldown after a purge.
create or replace function trunkline._purge_queue(p_queue_id bigint, p_now timestamptz default null)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_now timestamptz := coalesce(p_now, clock_timestamp());
  v_queue constant trunkline.queues := trunkline._require_locked_queue(p_queue_id, true);
  v_cooldown constant integer := coalesce((trunkline._require_settings()).purge_cooldown_seconds, 60);
  v_new_id bigint;
begin
  -- A purge that is dated over a minute ahead was made before the clock was set back. The clock is read again, because
  -- the wait for the lock may have been long.
  if v_cooldown > 0 and v_queue.purged_at > v_now - make_interval(secs => v_cooldown)
    and v_queue.purged_at <= coalesce(p_now, clock_timestamp()) + interval '1 minute'
  then
    raise exception 'Only one PurgeQueue operation on % is allowed every % seconds.', v_queue.name, v_cooldown
      using errcode = 'TQ003',
        hint = 'In a test database, set purge_cooldown_seconds to 0 in the table trunkline.settings.';
  end if;

  perform trunkline._keep_out_dead_letters(v_queue);
  perform trunkline._record_removal(v_queue, 'purge_queue');
  update trunkline.queues
  set id = nextval('trunkline.queues_id_seq'),
      purged_at = v_now,
      cleared_at = v_now,
      has_noisy_groups = false,
      detour_id = case when v_queue.detour_id is not null then trunkline._purge_queue(v_queue.detour_id, p_now) end
  where id = p_queue_id
  returning id into v_new_id;
  update trunkline.queue_moves as move set queue_id = v_new_id where move.queue_id = p_queue_id;
  perform trunkline._add_queue_tombstone(v_queue, false, v_now);
  -- A purge does not change when the queue was last received from. At infinity no message is hidden, so this reads few.
  -- A serializable transaction uses the folded time, because reading deltas would conflict with concurrent sends.
  insert into trunkline.count_deltas (queue_id, added, removed, received_at)
  select v_new_id, 0, 0, received_at
  from (
    select case current_setting('transaction_isolation')
      when 'serializable' then (select (progress).last_received_at from trunkline._latest_progress(p_queue_id))
      else trunkline._last_received_at(p_queue_id, 'infinity')
    end as received_at
    offset 0
  ) as known
  where received_at is not null;
  return v_new_id;
end
$$;

-- Deletes a queue with all its messages and message move tasks. After the commit nobody sees it; its messages are
-- reaped later. Raises TQ001 when the queue is gone already.
create or replace function trunkline._delete_queue(p_queue_id bigint, p_now timestamptz default null)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._require_locked_queue(p_queue_id, true);
begin
  perform trunkline._keep_out_dead_letters(v_queue);
  perform trunkline._record_removal(v_queue, 'delete_queue');
  if v_queue.detour_id is not null then
    perform trunkline._delete_queue(v_queue.detour_id, p_now);
  end if;
  delete from trunkline.queues where id = p_queue_id;
  delete from trunkline.queue_moves as move where move.queue_id = p_queue_id;
  perform trunkline._add_queue_tombstone(v_queue, true, coalesce(p_now, clock_timestamp()));
  perform trunkline._delete_message_move_tasks(v_queue.account_id, v_queue.name, 0);
  -- Waiting polls get their error at once.
  perform trunkline._wake_polls(p_queue_id);
end
$$;
