-- A receive records its time only in the messages. Deltas carry it on when those leave, and samples of hidden messages
-- find it while they are in flight.

-- Returns the latest receive after p_after among the p_limit messages that became visible last. This finds messages
-- whose visibility timeout began and ended since the last sample, which was at p_sampled_at. The margin allows for a
-- receive that had not committed by then.
create or replace function trunkline._last_lapsed_receive(
  p_queue_id bigint,
  p_after timestamptz,
  p_sampled_at timestamptz,
  p_limit integer,
  p_now timestamptz
)
returns timestamptz
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_from constant timestamptz := greatest(p_after, p_sampled_at - interval '5 seconds', '-infinity');
begin
  return (
    select max(newest.received_at)
    from (
      select message.received_at
      from trunkline.messages as message
      where message.queue_id = p_queue_id
        and message.visible_at > '-infinity'
        and message.visible_at > v_from
        and message.visible_at <= p_now
      order by message.visible_at desc
      limit p_limit
    ) as newest
  );
end
$$;

-- Returns when messages of a queue were last received, or null if no receive is known.
create or replace function trunkline._last_received_at(p_queue_id bigint, p_now timestamptz)
returns timestamptz
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_progress constant trunkline.queue_progress := (select progress from trunkline._latest_progress(p_queue_id));
  v_known timestamptz;
  v_stored bigint;
begin
  select
    greatest(v_progress.last_received_at, max(delta.received_at)),
    coalesce(v_progress.added - v_progress.removed, 0) + coalesce(sum(delta.added - delta.removed), 0)
  into v_known, v_stored
  from trunkline.count_deltas as delta
  where (delta.queue_id, delta.id) > (p_queue_id, coalesce(v_progress.folded_through, 0))
    and delta.queue_id <= p_queue_id;
  if v_stored <= 0 or v_known > p_now - interval '1 second' then
    return v_known;
  end if;
  -- As in _queue_counts, very many hidden messages are left to the samples, as long as maintenance takes them.
  if (
    v_progress.hidden_sample > trunkline._max_counted_hidden()
    and (v_progress.sampled_at > p_now - interval '2 minutes' or v_stored = v_progress.added - v_progress.removed)
  ) is not true then
    select last_received_at into v_known from trunkline._count_hidden_messages(p_queue_id, p_now, v_known);
  end if;
  return greatest(v_known, trunkline._last_lapsed_receive(p_queue_id, v_known, v_progress.sampled_at, 100, p_now));
end
$$;
