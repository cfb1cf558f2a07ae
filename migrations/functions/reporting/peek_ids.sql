-- Returns the ids of messages in the order of visible_at, reversed with p_newest_first: those of one state (null: any)
-- that have not expired. message_peek has more about the order and the costs. The console also asks for the state
-- running, which is in_flight without retrying.
create or replace function trunkline._peek_ids(
  p_queue trunkline.queues,
  p_state text,
  p_newest_first boolean,
  p_limit bigint,
  p_now timestamptz
)
returns bigint[]
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_sent_after constant timestamptz := p_now - make_interval(secs => (p_queue).message_retention_seconds);
  v_from constant timestamptz := trunkline._peek_start(p_queue, p_state, p_now);
  v_to constant timestamptz := case when p_state = 'visible' then p_now else 'infinity' end;
begin
  -- Two statements, because an index is read in a fixed direction.
  if p_newest_first then
    return array(
      select message.id
      from trunkline.messages as message
      where message.queue_id = (p_queue).id
        and message.visible_at > '-infinity'
        and message.visible_at between v_from and v_to
        and message.sent_at > v_sent_after
        and (
          p_state is null
          or p_state = trunkline._message_state(message, p_now)
          or p_state = 'retrying' and trunkline._is_retrying(message, p_now)
          or p_state = 'running' and message.receipt_nonce is not null
        )
      order by message.visible_at desc
      limit p_limit
    );
  end if;
  return array(
    select message.id
    from trunkline.messages as message
    where message.queue_id = (p_queue).id
      and message.visible_at > '-infinity'
      and message.visible_at between v_from and v_to
      and message.sent_at > v_sent_after
      and (
        p_state is null
        or p_state = trunkline._message_state(message, p_now)
        or p_state = 'retrying' and trunkline._is_retrying(message, p_now)
        or p_state = 'running' and message.receipt_nonce is not null
      )
    order by message.visible_at
    limit p_limit
  );
end
$$;

-- Returns where messages of a state begin in the order of visible_at.
create or replace function trunkline._peek_start(p_queue trunkline.queues, p_state text, p_now timestamptz)
returns timestamptz
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return case when p_state <> 'visible' then p_now else trunkline._message_low_water_mark(p_queue) end;
end
$$;
