-- Stops receives from a queue. Returns false, and keeps the original time and name, if it is already paused.
create or replace function trunkline._pause_queue(p_queue_id bigint, p_paused_by text, p_now timestamptz default null)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline._require_locked_queue(p_queue_id);
  update trunkline.queues as queue
  set paused_at = coalesce(p_now, clock_timestamp()), paused_by = p_paused_by
  where queue.id = p_queue_id and queue.paused_at is null;
  return found;
end
$$;

-- Allows receives again. Returns whether the queue was paused.
create or replace function trunkline._resume_queue(p_queue_id bigint)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  if (trunkline._require_locked_queue(p_queue_id)).paused_at is null then
    return false;
  end if;
  update trunkline.queues as queue set paused_at = null, paused_by = null where queue.id = p_queue_id;
  -- Long polls watch the count deltas for queues that have changed.
  insert into trunkline.count_deltas (queue_id, added, removed) values (p_queue_id, 0, 0);
  return true;
end
$$;
