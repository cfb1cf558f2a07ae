-- Returns those of the named queues in which a receive would find nothing. A queue that is missing, forwarded or not
-- granted to the caller is left out, so that its polls receive and get the error.
create or replace function trunkline._find_idle_queues(p_queue_names json)
returns setof text
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_account_id constant text := trunkline._account_id();
  v_is_owner constant boolean := pg_has_role(trunkline._caller(), current_user, 'usage');
  v_ids bigint[];
  v_names_by_id jsonb;
begin
  select array_agg(queue.id), jsonb_object_agg(queue.id, queue.name)
  into v_ids, v_names_by_id
  from json_array_elements_text(p_queue_names) as polled (name)
  cross join lateral (
    select id, name from trunkline.queues where account_id = v_account_id and name = polled.name limit 1
  ) as queue
  where v_is_owner or trunkline._is_granted(v_account_id, queue.name, 'receive');

  return query
  select v_names_by_id ->> due.queue_id::text
  from trunkline._check_due_messages(v_ids, interval '0') as due
  where due.due_in_ms is null;
end
$$;
