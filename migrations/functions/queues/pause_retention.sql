-- SQS has no pause, so its default retention of four days does not allow for one. An operator's pause raises that
-- retention, and the last resume restores it.

-- Returns whether the queue or one of its groups is paused, other than by a handler.
create or replace function trunkline._has_operator_pause(p_queue trunkline.queues, p_now timestamptz default null)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
begin
  return p_queue.paused_at is not null or exists (
    select from trunkline.group_pauses
    where queue_id = p_queue.id and ends_at > v_now and paused_by not like '%' || trunkline._handler_suffix()
  );
end
$$;

-- Does as _has_operator_pause, but also counts a pause of a group that may be about to commit. The caller has locked
-- p_queue. If the result is false, operators' pauses wait for the caller's commit, and see the retention that it sets.
create or replace function trunkline._needs_raised_retention(p_queue trunkline.queues, p_now timestamptz)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  if trunkline._has_operator_pause(p_queue, p_now) then
    return true;
  elsif p_queue.has_group_pauses is null then
    -- A pause must set this flag, for which it needs the caller's lock.
    return false;
  -- An open pause shares this lock. If it rolls back, _reap_group_pauses restores the retention.
  elsif not pg_try_advisory_xact_lock(hashtext('trunkline pauses'), hashtext(p_queue.account_id || p_queue.name)) then
    return true;
  end if;
  return trunkline._has_operator_pause(p_queue, p_now);
end
$$;

-- Raises a retention of four days. p_queue need not be locked.
create or replace function trunkline._raise_retention(p_queue trunkline.queues, p_now timestamptz)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue trunkline.queues;
begin
  -- A concurrent resume either notices this pause, or has restored the four days by now. The row lock below has the same
  -- effect, and spares the lock table when many queues are paused at once. But it would block the pauses of other
  -- groups, so a shared advisory lock takes its place once the retention is raised.
  if p_queue.is_retention_raised and p_queue.has_group_pauses then
    perform pg_advisory_xact_lock_shared(hashtext('trunkline pauses'), hashtext(p_queue.account_id || p_queue.name));
    if current_setting('transaction_isolation') <> 'read committed' then
      perform trunkline._require_unchanged_queue(p_queue.id);
    end if;
    if (trunkline._require_queue(p_queue.id)).message_retention_seconds <> 345600 then
      return;
    end if;
  elsif p_queue.message_retention_seconds <> 345600 and p_queue.is_retention_raised is null then
    return;
  end if;
  v_queue := trunkline._require_locked_queue(p_queue.id);
  if v_queue.message_retention_seconds = 345600 and trunkline._longest_retention() > 345600 then
    perform trunkline._set_queue_attributes(
      v_queue.id, json_build_object('MessageRetentionPeriod', trunkline._longest_retention()::text), p_now, true
    );
    update trunkline.queues set is_retention_raised = true where id = v_queue.id;
  end if;
end
$$;

-- Restores the four days, unless a pause remains or a message would be lost. p_queue need not be locked.
create or replace function trunkline._restore_retention(p_queue trunkline.queues, p_now timestamptz default null)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue trunkline.queues;
begin
  -- A snapshot that is older than the lock could miss a pause or a message.
  if p_queue.is_retention_raised is null or current_setting('transaction_isolation') <> 'read committed' then
    return;
  end if;
  v_queue := trunkline._require_locked_queue(p_queue.id, true);
  if v_queue.is_retention_raised and v_queue.forwards_to is null
    and not trunkline._needs_raised_retention(v_queue, p_now)
    and v_queue.delay_seconds <= trunkline._extended_delay_limit(345600)
    -- The backlog needs time to drain. queue_problems warns of the same last tenth of the retention.
    and not trunkline._would_lose_messages(v_queue, 345600, coalesce(p_now, clock_timestamp()) + interval '34560 seconds')
  then
    perform trunkline._set_queue_attributes(v_queue.id, '{"MessageRetentionPeriod": "345600"}', p_now, true);
  end if;
end
$$;
