-- Returns the forwarding queues that have something to transfer now, those that are still moving, and detours, each
-- with the database that gets the messages. Takes no lock and writes nothing.
create or replace function trunkline._queues_to_forward(p_now timestamptz default null)
returns table (queue_id bigint, database_name text, is_due boolean, is_moving boolean)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
#variable_conflict use_column
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_queue_ids constant bigint[] := array(
    select queue.id from trunkline.queues as queue where queue.forwards_to is not null
    union all
    select queue.id from trunkline.queues as queue where queue.moves_from is not null
  );
begin
  return query
  select queue.id, coalesce(pending.destination, queue.forwards_to), found.is_due, found.is_moving
  from unnest(v_queue_ids) as forwarding (queue_id)
  join trunkline.queues as queue on queue.id = forwarding.queue_id
  left join trunkline._check_due_messages(v_queue_ids, '0', v_now, true) as due using (queue_id)
  left join trunkline.queue_moves as move using (queue_id)
  left join trunkline._pending_transfer(forwarding.queue_id) as pending on true
  cross join lateral (
    select
      coalesce(due.due_in_ms <= 0, false) or coalesce(pending.taken_until <= v_now, false) as is_due,
      move.queue_id is not null or starts_with(queue.account_id, '/') as is_moving
  ) as found
  where (found.is_due or found.is_moving) and not starts_with(queue.account_id, '//');
end
$$;
