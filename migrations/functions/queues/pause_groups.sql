-- Returns the queue in which a group is to be paused or resumed, or raises why that is impossible. The lock keeps
-- _reap_group_pauses away, and conflicts with no send or receive.
create or replace function trunkline._lock_queue_of_group(p_queue_id bigint, p_group_id text)
returns trunkline.queues
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue trunkline.queues;
begin
  if p_group_id is null then
    raise exception 'The request must contain the parameter MessageGroupId.' using errcode = 'TQ013';
  elsif not trunkline._is_message_identifier(p_group_id) then
    raise exception 'Value % for parameter MessageGroupId is invalid. Reason: Must be 1 to 128 alphanumeric and punctuation characters.',
      left(p_group_id, 200)
      using errcode = 'TQ012';
  end if;
  select * into v_queue from trunkline.queues where id = p_queue_id for key share;
  if not found then
    raise exception 'The specified queue does not exist.' using errcode = 'TQ001';
  elsif v_queue.forwards_to is not null then
    raise exception 'The specified queue does not exist.'
      using errcode = 'TQ001',
        hint = format(
          'The queue %s lives in the database %s. Pause and resume its groups there.', v_queue.name, v_queue.forwards_to
        );
  end if;
  return v_queue;
end
$$;

-- Does as _find_queue, but follows a purge that it has to wait for, which gives the queue another id.
create or replace function trunkline._find_queue_of_group(p_name text)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_id bigint;
begin
  loop
    v_id := (trunkline._find_queue(p_name, 'receive')).id;
    perform from trunkline.queues where id = v_id for key share;
    if found then
      return v_id;
    end if;
  end loop;
end
$$;

-- Pauses a group for p_seconds, or until it is resumed if that is null. Returns when its last pause ends, or null.
create or replace function trunkline._pause_group(
  p_queue_id bigint, p_group_id text, p_seconds bigint, p_paused_by text, p_now timestamptz default null
)
returns timestamptz
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._lock_queue_of_group(p_queue_id, p_group_id);
  v_now timestamptz;
  v_paused_at timestamptz;
begin
  if p_seconds not between 0 and 31536000 then
    raise exception 'Value % for parameter seconds is invalid. Reason: Must be between 0 and 31536000.', p_seconds
      using errcode = 'TQ012', hint = 'Without seconds, the group is paused until it is resumed.';
  elsif v_queue.moves_to is not null then
    raise exception 'The queue % is moving to the database %. Try again when it has arrived.', v_queue.name, v_queue.moves_to
      using errcode = 'TQ012';
  end if;
  update trunkline.queues set has_group_pauses = true where id = p_queue_id and has_group_pauses is null;
  v_now := coalesce(p_now, clock_timestamp());
  -- A tenant whose handlers pause it again and again must not go unnoticed, so such pauses count as one.
  select least(min(paused_at), v_now) into v_paused_at from trunkline.group_pauses
  where queue_id = p_queue_id and ends_at > v_now - interval '30 seconds' and group_id = p_group_id;
  insert into trunkline.group_pauses (queue_id, ends_at, group_id, id, paused_at, paused_by)
  values (
    p_queue_id, coalesce(v_now + make_interval(secs => p_seconds), 'infinity'), p_group_id, gen_random_uuid(),
    v_paused_at, p_paused_by
  );
  -- This also marks the queue as in use, and only then does maintenance skip the group's backlog.
  perform trunkline._wake_polls(p_queue_id);
  -- The brief pauses of handlers would bury all other events. Those of operators do not.
  if p_seconds is null or p_seconds > 300 or current_setting('trunkline.acting_for', true) <> '' then
    perform trunkline._record_event(
      v_queue.account_id, v_queue.name, 'pause_group',
      jsonb_strip_nulls(jsonb_build_object('message_group_id', p_group_id, 'seconds', p_seconds))
    );
    if p_paused_by not like '%' || trunkline._handler_suffix() then
      perform trunkline._raise_retention(v_queue, p_now);
    end if;
  end if;
  return (
    select nullif(max(ends_at), 'infinity') from trunkline.group_pauses
    where queue_id = p_queue_id and ends_at >= v_now and group_id = p_group_id
  );
end
$$;

-- Ends all pauses of a group. Returns whether there was one.
create or replace function trunkline._resume_group(p_queue_id bigint, p_group_id text, p_now timestamptz default null)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._lock_queue_of_group(p_queue_id, p_group_id);
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
begin
  -- The rows stay, so that _reap_group_pauses finds the queue.
  update trunkline.group_pauses set ends_at = '-infinity'
  where queue_id = p_queue_id and ends_at > v_now and group_id = p_group_id;
  if not found then
    return false;
  end if;
  perform trunkline._record_event(
    v_queue.account_id, v_queue.name, 'resume_group', jsonb_build_object('message_group_id', p_group_id)
  );
  perform trunkline._restore_retention(v_queue, p_now);
  perform trunkline._wake_polls(p_queue_id);
  return true;
end
$$;
