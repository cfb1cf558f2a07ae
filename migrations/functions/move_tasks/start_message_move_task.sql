-- Deletes the tasks of a dead-letter queue but for the newest p_kept.
create or replace function trunkline._delete_message_move_tasks(p_account_id text, p_source_name text, p_kept integer)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_task_ids uuid[];
begin
  with deleted as (
    delete from trunkline.message_move_tasks as task
    where task.id in (
      select known.id
      from trunkline.message_move_tasks as known
      where known.account_id = p_account_id and known.source_name = p_source_name
      order by known.started_at desc
      offset p_kept
    )
    returning task.id
  )
  select array_agg(deleted.id) into v_task_ids from deleted;
  delete from trunkline.message_move_progress as progress where progress.task_id = any (v_task_ids);
end
$$;

-- Starts a task that moves the visible messages of a dead-letter queue to a queue, or without one to the queues that
-- they came from. Returns its handle. The service "move messages" of the servers does the work.
--
-- Raises TQ016 when a queue does not exist, and TQ012 when the source is nobody's dead-letter queue, the destination is
-- not possible, the rate is wrong, or a task for the source is running.
create or replace function trunkline._start_message_move_task(
  p_source_arn text,
  p_destination_arn text,
  p_max_messages_per_second bigint,
  p_region text,
  p_now timestamptz default null
)
returns text
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_source constant trunkline.queues := trunkline._queue_of_arn(p_source_arn, 'SourceArn', p_region);
  v_destination trunkline.queues;
  v_task_id uuid;
begin
  if p_max_messages_per_second not between 1 and 500 then
    raise exception 'Value % for parameter MaxNumberOfMessagesPerSecond is invalid. Reason: MaxNumberOfMessagesPerSecond must be an integer between 1 and 500.',
      p_max_messages_per_second
      using errcode = 'TQ012';
  elsif not exists (
    select
    from trunkline.queues as queue
    where split_part(queue.dead_letter_target_arn, ':', 5) = v_source.account_id
      and split_part(queue.dead_letter_target_arn, ':', 6) = v_source.name
  -- Failures can still be redriven after their source has been given another dead-letter queue.
  ) and not exists (select from json_object_keys(trunkline._dead_letters_by_source(v_source.id))) then
    raise exception 'Source queue must be configured as a Dead Letter Queue.' using errcode = 'TQ012';
  end if;
  -- So that the queue is not deleted before the task is committed. Its tasks are deleted with it.
  perform from trunkline.queues as queue where queue.id = v_source.id and queue.forwards_to is null for key share;
  if not found then
    perform trunkline._require_locked_queue((trunkline._queue_of_arn(p_source_arn, 'SourceArn', p_region)).id);
  end if;
  if p_destination_arn is not null then
    v_destination := trunkline._queue_of_arn(p_destination_arn, 'DestinationArn', p_region);
    if v_destination.id = v_source.id then
      raise exception 'The source queue and the destination queue must be different queues.' using errcode = 'TQ012';
    elsif v_destination.is_fifo <> v_source.is_fifo then
      raise exception 'The source queue and the destination queue must be of the same type.' using errcode = 'TQ012';
    end if;
  end if;

  insert into trunkline.message_move_tasks (
    account_id, source_name, destination_arn, max_messages_per_second, to_move, until_id, started_at
  )
  select
    v_source.account_id,
    v_source.name,
    p_destination_arn,
    p_max_messages_per_second,
    counts.visible,
    -- 0: the queue's messages are still arriving from another database. _run_message_move_task waits for them.
    case
      when num_nonnulls(v_source.moves_from, v_source.detour_id) > 0 then 0
      else nextval('trunkline.messages_id_seq')
    end,
    v_now
  from trunkline._queue_counts(v_source.id, v_now) as counts
  on conflict do nothing
  returning id into v_task_id;
  if not found then
    raise exception 'There is already a task running. Only one active task is allowed for a source queue arn at a given time.'
      using errcode = 'TQ012';
  end if;
  insert into trunkline.message_move_progress (task_id, due_at, next_run_at) values (v_task_id, v_now, v_now);

  perform trunkline._delete_message_move_tasks(v_source.account_id, v_source.name, 10);
  perform trunkline._record_event(v_source.account_id, v_source.name, 'start_message_move_task', jsonb_strip_nulls(
    jsonb_build_object(
      'destination_queue_name', v_destination.name, 'max_number_of_messages_per_second', p_max_messages_per_second
    )
  ));
  return trunkline._task_handle(v_task_id, p_source_arn);
end
$$;
