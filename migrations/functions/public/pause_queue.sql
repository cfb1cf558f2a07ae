-- Makes receives from a queue return nothing. Returns false if it was already paused.
create or replace function trunkline.pause_queue(queue_name text)
returns boolean
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  return trunkline._pause_queue((trunkline._lock_queue(queue_name)).id, trunkline._caller());
end
$$;

-- Ends a pause. Returns false if the queue was not paused.
create or replace function trunkline.resume_queue(queue_name text)
returns boolean
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  return trunkline._resume_queue((trunkline._lock_queue(queue_name)).id);
end
$$;
