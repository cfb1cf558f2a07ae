-- Returns the names of the queues whose redrive policy names a queue and that the caller may use, in order.
create or replace function trunkline.list_dead_letter_source_queues(queue_name text)
returns setof text
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(queue_name, 'any');
  -- The owner, and a role that may use all queues, need no check of each name.
  v_is_all constant boolean := trunkline._is_granted(v_queue.account_id, '*', 'any');
begin
  return query
  select source.name
  from trunkline._list_dead_letter_source_queues(v_queue.account_id, v_queue.name) as source (name)
  where v_is_all or trunkline._is_granted(v_queue.account_id, source.name, 'any')
  order by source.name;
end
$$;
