-- Changes how long a message stays hidden, as change_message_visibility_batch does for several.
create or replace function trunkline.change_message_visibility(
  queue_name text,
  receipt_handle text,
  visibility_timeout bigint
)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline.change_message_visibility_batch(queue_name, array[receipt_handle], array[visibility_timeout]);
end
$$;

-- Changes how long messages stay hidden, in seconds counted from now. Zero makes them visible when the caller commits.
-- All or none.
--
-- Raises TQ008 when a message is gone or, in a FIFO queue, no longer the caller's; TQ012 when it would be hidden for
-- longer since its receive than the settings allow; TQ007 for what is not a receipt handle of this queue;
-- TQ013 for null and without a timeout.
create or replace function trunkline.change_message_visibility_batch(
  queue_name text,
  receipt_handles text[],
  visibility_timeouts bigint[]
)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(queue_name, 'receive');
  v_limit_seconds constant integer := (select settings.visibility_timeout_limit_seconds from trunkline.settings);
  v_outcomes text[];
  v_wrong bigint;
  v_failed record;
begin
  if num_nulls(variadic visibility_timeouts) > 0 then
    raise exception 'The request must contain the parameter VisibilityTimeout.' using errcode = 'TQ013';
  elsif 0 > any (visibility_timeouts) or v_limit_seconds < any (visibility_timeouts) then
    select given.seconds
    into v_wrong
    from unnest(visibility_timeouts) with ordinality as given (seconds, ordinality)
    where given.seconds not between 0 and v_limit_seconds
    order by given.ordinality
    limit 1;
    perform trunkline._raise_out_of_range('TQ012', format(
      'Value %s for parameter VisibilityTimeout is invalid. Reason: Must be between 0 and %s.', v_wrong, v_limit_seconds
    ), 'VisibilityTimeout', v_wrong, v_limit_seconds);
  elsif coalesce(cardinality(visibility_timeouts), 0) <> coalesce(cardinality(receipt_handles), 0) then
    raise exception 'There must be one visibility timeout for each receipt handle.' using errcode = 'TQ012';
  end if;

  v_outcomes := case
    when v_queue.is_fifo
      then trunkline._set_fifo_visibility(v_queue, receipt_handles, visibility_timeouts::integer[])
    else trunkline._change_visibility(v_queue, receipt_handles, visibility_timeouts::integer[])
  end;
  if 'changed' = all (v_outcomes) then
    return;
  end if;
  select changed.receipt_handle, changed.seconds, changed.outcome
  into v_failed
  from unnest(receipt_handles, visibility_timeouts, v_outcomes) with ordinality
    as changed (receipt_handle, seconds, outcome, ordinality)
  where changed.outcome <> 'changed'
  order by changed.ordinality
  limit 1;
  if v_failed.outcome = 'invalid' then
    perform trunkline._raise_invalid_receipt_handle(v_failed.receipt_handle);
  elsif v_failed.outcome = 'stale' and not v_queue.is_fifo then
    raise exception 'Value % for parameter ReceiptHandle is invalid. Reason: The receipt handle has expired.',
      v_failed.receipt_handle
      using errcode = 'TQ008',
        hint = 'The visibility timeout has ended. In a queue with max_in_flight or max_in_flight_per_group it cannot be extended afterwards.';
  elsif v_failed.outcome = 'stale' then
    raise exception 'Value % for parameter ReceiptHandle is invalid. Reason: The receipt handle has expired.',
      v_failed.receipt_handle
      using errcode = 'TQ008';
  elsif v_failed.outcome = 'too_long' then
    perform trunkline._raise_out_of_range('TQ012', format(
      'Value %s for parameter VisibilityTimeout is invalid. Reason: Total VisibilityTimeout for the message is beyond the limit [%s seconds]',
      v_failed.seconds, v_limit_seconds
    ), 'VisibilityTimeout', v_limit_seconds + 1, v_limit_seconds);
  end if;
  raise exception 'Value % for parameter ReceiptHandle is invalid. Reason: Message does not exist or is not available for visibility timeout change.',
    v_failed.receipt_handle
    using errcode = 'TQ008';
end
$$;
