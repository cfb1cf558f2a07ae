-- The default of the arguments of set_queue_limits, since null has a meaning of its own.
create or replace function trunkline._unchanged_limit()
returns integer
language sql
immutable
parallel safe
return (-2147483648)::integer;

-- Sets a queue's limits. Null removes one, and _unchanged_limit() keeps it.
create or replace function trunkline._set_queue_limits(
  p_queue_id bigint,
  p_max_in_flight bigint,
  p_max_per_second double precision,
  p_max_in_flight_per_group bigint default -2147483648
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._require_locked_queue(p_queue_id);
begin
  if trunkline._unchanged_limit() = all (array[p_max_in_flight, p_max_per_second, p_max_in_flight_per_group]) then
    raise exception 'The request must contain max_in_flight or max_per_second, or max_in_flight_per_group.'
      using errcode = 'TQ013', hint = 'An omitted limit stays as it is. Null removes a limit.';
  end if;
  if p_max_in_flight = trunkline._unchanged_limit() then
    p_max_in_flight := v_queue.max_in_flight;
  elsif p_max_in_flight not between 1 and 1000000 then
    raise exception 'Value % for max_in_flight is invalid. Reason: Must be between 1 and 1000000.', p_max_in_flight
      using errcode = 'TQ012', constraint = 'limit_out_of_range',
        hint = 'Null removes the limit. To stop receives, pause the queue.';
  end if;
  if p_max_per_second = trunkline._unchanged_limit() then
    p_max_per_second := v_queue.max_per_second;
  elsif p_max_per_second not between 0.00001 and 1000000 then
    raise exception 'Value % for max_per_second is invalid. Reason: Must be between 0.00001 and 1000000.', p_max_per_second
      using errcode = 'TQ012', constraint = 'limit_out_of_range',
        hint = 'Null removes the limit. For 10 a minute, write 10 / 60.0.';
  end if;
  if p_max_in_flight_per_group = trunkline._unchanged_limit() then
    p_max_in_flight_per_group := v_queue.max_in_flight_per_group;
  elsif p_max_in_flight_per_group is not null and v_queue.is_fifo then
    raise exception 'Value % for max_in_flight_per_group is invalid. Reason: It is only valid for standard queues.',
      p_max_in_flight_per_group
      using errcode = 'TQ012', hint = 'A FIFO queue already gives each group to one consumer at a time.';
  elsif p_max_in_flight_per_group not between 1 and 100 then
    raise exception 'Value % for max_in_flight_per_group is invalid. Reason: Must be between 1 and 100.',
      p_max_in_flight_per_group
      using errcode = 'TQ012', constraint = 'limit_out_of_range',
        hint = 'Null removes the limit.';
  end if;
  if (p_max_in_flight, p_max_per_second, p_max_in_flight_per_group)
    is not distinct from (v_queue.max_in_flight, v_queue.max_per_second, v_queue.max_in_flight_per_group)
  then
    return;
  end if;

  update trunkline.queues as queue
  set max_in_flight = p_max_in_flight, max_per_second = p_max_per_second,
      max_in_flight_per_group = p_max_in_flight_per_group,
      limits_version = coalesce(queue.limits_version, 0) + 1,
      counted_since_version = case
        when queue.max_in_flight is null then coalesce(queue.limits_version, 0) + 1 else queue.counted_since_version
      end
  where queue.id = p_queue_id;
  perform trunkline._record_changes(
    v_queue,
    'set_queue_limits',
    jsonb_build_object(
      'max_in_flight', v_queue.max_in_flight, 'max_per_second', v_queue.max_per_second,
      'max_in_flight_per_group', v_queue.max_in_flight_per_group
    ),
    jsonb_build_object(
      'max_in_flight', p_max_in_flight, 'max_per_second', p_max_per_second,
      'max_in_flight_per_group', p_max_in_flight_per_group
    )
  );
  if v_queue.max_in_flight is null and v_queue.max_per_second is null then
    -- _confirm_no_limits conflicts with this row.
    insert into trunkline.limited_receives (queue_key, seat, version, messages, received_at)
    values (trunkline._limits_key(v_queue.receipt_key), 0, coalesce(v_queue.limits_version, 0) + 1, 0, now())
    on conflict do nothing;
  end if;
  perform trunkline._wake_polls(p_queue_id);
end
$$;
