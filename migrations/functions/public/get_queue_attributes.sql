-- Returns all attributes of a queue by their names in SQS, message counts included.
create or replace function trunkline.get_queue_attributes(queue_name text)
returns jsonb
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(queue_name, 'any');
begin
  return trunkline._describe_queue(v_queue.id, (select settings.region from trunkline.settings), array['All']);
end
$$;
