-- Returns about how many dead rows messages has, or null if a search can pass them all in some milliseconds.
create or replace function trunkline._many_dead_rows()
returns bigint
language sql
set search_path = pg_catalog, pg_temp
as $$
  select dead_rows from pg_stat_get_dead_tuples('trunkline.messages'::regclass) as dead_rows where dead_rows >= 20000
$$;

-- Decides whether a task that searches the front of each queue may resume where its previous batch stopped. While
-- vacuum is blocked, a search from the beginning takes ever longer, and the commit horizon waits for it.
--
-- Returns the task's state if dead rows keep piling up. Returns a new state, with no place to resume at, if they have
-- been vacuumed or traffic has become light, and null if there are few.
create or replace function trunkline._resumable_state(p_state jsonb, p_now timestamptz)
returns jsonb
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_dead_rows constant bigint := trunkline._many_dead_rows();
  v_earlier_rows constant bigint := p_state ->> 'dead_rows';
  v_counted constant jsonb := jsonb_build_object('dead_rows', v_dead_rows, 'counted_at', p_now);
begin
  return case
    when v_dead_rows is null then null
    when v_dead_rows >= v_earlier_rows + 20000 then p_state || v_counted
    -- The count is an estimate, which each vacuum and analysis revises.
    when v_dead_rows > v_earlier_rows / 2
      and (p_state ->> 'counted_at')::timestamptz between p_now - interval '10 minutes' and p_now then p_state
    else v_counted
  end;
end
$$;

-- Returns an object that maps the ids of up to p_max_queues busy queues to the id of their oldest message, or to the
-- next id if they are empty. It continues from p_first_ids, and adds queues with traffic after the delta p_delta_id.
--
-- The result overlooks a message that is committed late, or that is dead-lettered and keeps its id.
create or replace function trunkline._first_message_ids(p_first_ids jsonb, p_delta_id bigint, p_max_queues integer)
returns jsonb
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_next_id constant bigint := coalesce(pg_sequence_last_value('trunkline.messages_id_seq'), 0) + 1;
begin
  return (
    select coalesce(jsonb_object_agg(busy.queue_id, coalesce(oldest.id, v_next_id)), '{}')
    from (
      select known.key::bigint as queue_id, known.value::bigint as from_id, null::bigint as removed
      from jsonb_each_text(p_first_ids) as known
      union all
      select progress.queue_id, 0, progress.removed
      from trunkline.queue_progress as progress
      where progress.folded_through > coalesce(p_delta_id, -1)
        and progress.removed > 1000
        and p_first_ids -> progress.queue_id::text is null
      order by removed desc nulls first
      limit p_max_queues
    ) as busy
    left join lateral (
      select message.id
      from trunkline.messages as message
      where message.queue_id = busy.queue_id and message.id >= busy.from_id
      order by message.queue_id, message.id
      limit 1
    ) as oldest on true
  );
end
$$;
