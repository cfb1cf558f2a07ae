-- Returns when messages of a queue were last received, or null if no receive is known. A known receive after p_after
-- is returned without looking for a later one, which would read the hidden messages.
--
-- A receive records its time only in the messages. Deltas carry it on when those leave, and samples find it meanwhile.
create or replace function trunkline._find_receive(p_queue_id bigint, p_after timestamptz, p_now timestamptz)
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
  if v_stored <= 0
    or v_known > p_after
    -- As in _queue_counts, very many hidden messages are left to the samples.
    or v_progress.hidden_sample > trunkline._max_counted_hidden()
    -- So are many in flight, while the samples are fresh and go on. A receive that commits late is in the next one.
    or v_progress.in_flight_sample > 20000 and v_progress.watched_until > p_now and p_now - v_progress.sampled_at
      between interval '0' and trunkline._sample_lifetime(v_progress.hidden_sample) * 2
  then
    return v_known;
  end if;
  return (
    select last_received_at
    from trunkline._count_hidden_messages(
      p_queue_id, p_now, v_known, case when v_progress.in_flight_sample <= 20000 then v_progress.sampled_at end, 100, false
    )
  );
end
$$;

-- Returns the latest receive, to within a few seconds. Inlined.
create or replace function trunkline._last_received_at(p_queue_id bigint, p_now timestamptz)
returns timestamptz
language sql
stable
return trunkline._find_receive(p_queue_id, p_now - interval '2 seconds', p_now);
