-- Records why an attempt failed and when to retry, or dead-letters the message if no retry could follow. Returns
-- retrying, dead_lettered, or stale if the message is no longer the caller's. The error may be empty or null, as the
-- message of an exception often is.
create or replace function trunkline.fail_message(
  queue_name text,
  receipt_handle text,
  error text,
  retry_in_seconds bigint default null
)
returns text
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(queue_name, 'receive');
  v_delay_seconds constant integer := trunkline._require_retry_delay('RetryInSeconds', retry_in_seconds);
begin
  return trunkline._fail_message(v_queue, receipt_handle, error, v_delay_seconds);
end
$$;

-- Gives a message back without using an attempt. Returns false if it is no longer the caller's.
create or replace function trunkline.release_message(
  queue_name text,
  receipt_handle text,
  delay_seconds bigint default 0
)
returns boolean
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  return trunkline.release_message_batch(queue_name, array[receipt_handle], delay_seconds) = 1;
end
$$;

-- Releases those messages that are still the caller's, and returns how many they were. Those that would expire during
-- the delay are dead-lettered instead.
create or replace function trunkline.release_message_batch(
  queue_name text,
  receipt_handles text[],
  delay_seconds bigint default 0
)
returns integer
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(queue_name, 'receive');
  v_delay_seconds constant integer := trunkline._require_retry_delay('DelaySeconds', coalesce(delay_seconds, 0));
  v_moved integer := 0;
begin
  if v_delay_seconds > 0 then
    v_moved := trunkline._dead_letter_late_releases(v_queue, receipt_handles, v_delay_seconds);
  end if;
  return v_moved + trunkline._release_messages(v_queue, receipt_handles, v_delay_seconds);
end
$$;

-- Makes retrying and delayed messages due now. Takes and returns what discard_messages does.
create or replace function trunkline.expedite_messages(queue_name text, message_ids anycompatiblearray)
returns table (message_id uuid, outcome text)
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(queue_name, 'receive');
  v_message_ids constant uuid[] := trunkline._require_message_ids(message_ids);
  v_ids constant bigint[] := trunkline._locate_messages(v_queue.id, v_message_ids);
begin
  return query
  select given.message_id, trunkline._public_outcome(v_queue, result.outcome, 'expedited')
  from unnest(v_message_ids, v_ids) with ordinality as given (message_id, id, position)
  full join trunkline._expedite_selection(v_queue, array_remove(v_ids, null)) as result using (id)
  order by given.position;
end
$$;

-- Returns the delay, or raises TQ012 if it is negative or longer than a visibility timeout may be.
create or replace function trunkline._require_retry_delay(p_parameter text, p_seconds bigint)
returns integer
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_limit constant integer := (select settings.visibility_timeout_limit_seconds from trunkline.settings);
begin
  if p_seconds not between 0 and v_limit then
    perform trunkline._raise_out_of_range('TQ012', format(
      'Value %s for parameter %s is invalid. Reason: Must be between 0 and %s.', p_seconds, p_parameter, v_limit
    ), 'VisibilityTimeout', p_seconds, v_limit);
  end if;
  return p_seconds;
end
$$;
