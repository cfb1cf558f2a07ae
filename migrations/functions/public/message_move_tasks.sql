-- Starts to move the messages of a dead-letter queue to another queue, or without one each to the queue that it came
-- from. A server does the work. Returns the handle of the task. Raises TQ012 when a task of the queue is running, or
-- the queue is nobody's dead-letter queue.
create or replace function trunkline.start_message_move_task(
  source_queue_name text,
  destination_queue_name text default null,
  max_number_of_messages_per_second bigint default null
)
returns text
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_region constant text := (select settings.region from trunkline.settings);
  v_source trunkline.queues;
  v_destination trunkline.queues;
begin
  v_source := trunkline._find_queue(source_queue_name, 'manage');
  if destination_queue_name is not null then
    v_destination := trunkline._find_queue(destination_queue_name, 'manage');
  end if;
  return trunkline._start_message_move_task(
    trunkline._queue_arn(v_source.account_id, v_source.name, v_region),
    trunkline._queue_arn(v_destination.account_id, v_destination.name, v_region),
    max_number_of_messages_per_second,
    v_region
  );
end
$$;

-- Returns the latest tasks of a dead-letter queue, the newest first, at most ten.
create or replace function trunkline.list_message_move_tasks(source_queue_name text, max_results bigint default 10)
returns table (
  task_handle text,
  status text,
  destination_queue_name text,
  max_number_of_messages_per_second integer,
  approximate_number_of_messages_moved bigint,
  approximate_number_of_messages_to_move bigint,
  failure_reason text,
  started_at timestamptz
)
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_region constant text := (select settings.region from trunkline.settings);
  v_source trunkline.queues;
begin
  v_source := trunkline._find_queue(source_queue_name, 'manage');
  return query
  select
    task.task_handle,
    task.status,
    split_part(task.destination_arn, ':', 6),
    task.max_messages_per_second,
    task.moved,
    task.to_move,
    task.failure_reason,
    task.started_at
  from trunkline._list_message_move_tasks(
    trunkline._queue_arn(v_source.account_id, v_source.name, v_region), max_results, v_region
  ) as task;
end
$$;

-- Ends a task. What it has moved is not moved back. Returns how many messages that are. Raises TQ016 when the task is
-- not running.
create or replace function trunkline.cancel_message_move_task(task_handle text)
returns bigint
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_source_arn text;
  v_region constant text := (select settings.region from trunkline.settings);
begin
  v_source_arn := (trunkline._read_task_handle(task_handle)).source_arn;
  if v_source_arn is not null then
    perform trunkline._require_privilege(split_part(v_source_arn, ':', 5), split_part(v_source_arn, ':', 6), 'manage');
  end if;
  return trunkline._cancel_message_move_task(task_handle, v_region);
end
$$;
