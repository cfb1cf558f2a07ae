-- Continues a receive that met too many exhausted messages or idle groups, or that skipped exhausted messages because
-- of its isolation level. Meets the next ones as another receive would, and returns no message. The claim leaves a row
-- again when there may be more. Returns whether there was such a receive.
create or replace function trunkline._finish_receive(p_now timestamptz default null)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_queue_id constant bigint := (
    select unfinished.queue_id from trunkline.unfinished_receives as unfinished order by unfinished.id limit 1
  );
  v_queue trunkline.queues;
  v_now timestamptz;
  v_claimed record;
begin
  if v_queue_id is null
    or not pg_try_advisory_xact_lock(hashtext('trunkline'), hashtext('finish receives'))
  then
    return false;
  end if;
  delete from trunkline.unfinished_receives as unfinished where unfinished.queue_id = v_queue_id;
  select * into v_queue from trunkline.queues as queue where queue.id = v_queue_id;
  if not found then
    return true;
  end if;

  v_now := coalesce(p_now, clock_timestamp());
  -- See _defers_dead_letters.
  perform set_config('trunkline.is_finishing_receive', 'on', true);
  if v_queue.is_fifo then
    v_claimed := trunkline._claim_fifo_messages(
      v_queue, (select progress from trunkline._latest_progress(v_queue_id)), array[1], true, v_now, p_now
    );
    -- The claim stops at the first deliverable message, which may be one that it has just unblocked.
    if v_claimed.ids <> '{}' and v_queue.max_receive_count is not null then
      if trunkline._unblock_groups(v_queue, v_now, p_now) or v_claimed.dead_letter_queue_id is not null then
        perform trunkline._leave_to_maintenance(v_queue_id);
      end if;
    end if;
  else
    perform trunkline._claim_in_order(v_queue, '{2,1}', 1, null, v_now, p_now);
    perform trunkline._claim_oldest(v_queue, 1, null, v_now, p_now);
  end if;
  perform set_config('trunkline.is_finishing_receive', '', true);
  return true;
end
$$;

-- Dead-letters the exhausted heads of some of the first 2,000 groups, which is as far as a receive looks. Returns
-- whether it moved any.
create or replace function trunkline._unblock_groups(
  p_queue trunkline.queues,
  p_claimed_at timestamptz,
  p_now timestamptz
)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_groups constant trunkline.locked_group[] := array(
    select row(locked.group_id, locked.head_id, locked.ctid)::trunkline.locked_group
    from trunkline._exhausted_groups(p_queue, '{}', 2000, p_claimed_at) as blocked
    join trunkline.message_groups as locked on locked.ctid = blocked.tid and locked.queue_id + 0 = (p_queue).id
    where locked.emptied_at + interval '0' is null and locked.visible_at <= p_claimed_at
    limit trunkline._max_send_locks()
    for update of locked skip locked
  );
begin
  if v_groups = '{}' then
    return false;
  end if;
  return (
    trunkline._move_fifo_dead_letters(
      p_queue, v_groups, array_fill(1, array[cardinality(v_groups)]), 0, 0, 0, true, p_claimed_at, p_now
    )
  ).moved > 0;
end
$$;
