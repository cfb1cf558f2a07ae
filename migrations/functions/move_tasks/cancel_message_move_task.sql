-- Ends a task that is running. Returns how many messages it has moved. Waits for a run of the task.
--
-- Raises TQ012 when the text is no handle, and TQ016 when its queue or a task that is running does not exist.
create or replace function trunkline._cancel_message_move_task(p_task_handle text, p_region text)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_handle record;
  v_source trunkline.queues;
  v_task_id uuid;
begin
  if p_task_handle is null then
    raise exception 'The request must contain the parameter TaskHandle.' using errcode = 'TQ013';
  end if;
  v_handle := trunkline._read_task_handle(p_task_handle);
  if v_handle.task_id is null then
    raise exception 'Value for parameter TaskHandle is invalid.' using errcode = 'TQ012';
  end if;
  v_source := trunkline._queue_of_arn(v_handle.source_arn, 'SourceArn', p_region);
  update trunkline.message_move_tasks as task
  set status = 'CANCELLED'
  where task.account_id = v_source.account_id
    and task.source_name = v_source.name
    and task.id::text = v_handle.task_id
    and task.status = 'RUNNING'
  returning task.id into v_task_id;
  if not found then
    raise exception 'Task does not exist.' using errcode = 'TQ016';
  end if;
  perform trunkline._record_event(v_source.account_id, v_source.name, 'cancel_message_move_task');
  return (
    select progress.moved
    from trunkline.message_move_progress as progress
    where progress.task_id = v_task_id
    order by progress.version desc
    limit 1
  );
end
$$;
