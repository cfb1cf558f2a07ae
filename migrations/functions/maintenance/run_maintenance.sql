-- Does one short batch of maintenance and returns whether work remains. Starts a new run if one is due or forced.
-- Returns false at once while another session is in a step. Raises 25001 unless it has a transaction of its own.
create or replace function trunkline.run_maintenance_step(force boolean default false)
returns boolean
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_now constant timestamptz := clock_timestamp();
  v_state trunkline.maintenance_state := trunkline._maintenance_state();
  v_is_full boolean;
  v_run record;
  v_task text;
begin
  if pg_current_xact_id_if_assigned() is not null then
    raise exception 'Maintenance cannot run in a transaction that has written anything.' using errcode = '25001';
  end if;
  if (force or v_state.pending_tasks <> '{}' or trunkline._is_maintenance_due(v_state)) is not true
    or not pg_try_advisory_xact_lock(hashtext('trunkline'), hashtext('maintenance'))
  then
    return false;
  end if;

  v_state := trunkline._maintenance_state();
  if force or trunkline._is_maintenance_due(v_state) then
    v_is_full := date_trunc('minute', v_state.last_full_run_at) is distinct from date_trunc('minute', v_now);
    if v_is_full then
      v_state.last_full_run_at := v_now;
    end if;
    v_state.pending_tasks := v_state.pending_tasks || array(
      select task.name
      from trunkline._maintenance_tasks() with ordinality as task
      -- The first batch proposes a commit horizon, and the second reaches it.
      cross join generate_series(1, case task.name when 'advance commit horizon' then 2 else 1 end)
      where (v_is_full or task.without_server = 'each run' or force and task.without_server = 'each call')
        and array_position(v_state.pending_tasks, task.name) is null
      order by task.ordinality
    );
    v_state.last_run_at := v_now;
    v_state.is_run_by_server := false;
  end if;

  -- A task that wrote ends the step: its locks are released, and the next task gets a transaction of its own.
  while v_state.pending_tasks <> '{}' and pg_current_xact_id_if_assigned() is null loop
    v_task := v_state.pending_tasks[1];
    v_state.pending_tasks := v_state.pending_tasks[2:];
    begin
      v_run := trunkline._run_maintenance_task(v_task, nullif(v_state.task_states -> v_task, 'null'));
      v_state.task_states := coalesce(v_state.task_states, '{}') || jsonb_build_object(v_task, v_run.state);
      if v_run.has_more then
        v_state.pending_tasks := v_state.pending_tasks || v_task;
      end if;
    exception
      when transaction_rollback or lock_not_available then
        v_state.pending_tasks := v_state.pending_tasks || v_task;
        exit;
      -- A task that keeps failing must not starve the others.
      when others then
        v_state.last_error := format('%s: %s', v_task, sqlerrm);
        v_state.last_error_at := v_now;
        raise warning 'Trunkline maintenance failed to %', v_state.last_error;
    end;
    exit when clock_timestamp() > v_now + interval '100 milliseconds';
  end loop;
  perform trunkline._save_maintenance_state(v_state);
  return coalesce(v_state.pending_tasks <> '{}', false);
end
$$;

-- Runs maintenance until no work remains or the time is up, and commits after each batch. A procedure that commits can
-- be neither security definer nor have a search_path, so it has its caller's privileges and qualifies every name.
create or replace procedure trunkline.run_maintenance(time_limit interval default '30 seconds')
language plpgsql
as $$
declare
  v_deadline constant pg_catalog.timestamptz := pg_catalog.clock_timestamp() operator(pg_catalog.+) time_limit;
  v_is_first boolean := true;
begin
  commit;
  loop
    set transaction isolation level read committed;
    exit when not trunkline.run_maintenance_step(v_is_first);
    exit when pg_catalog.clock_timestamp() operator(pg_catalog.>=) v_deadline;
    v_is_first := false;
    commit;
    -- Leaves time for traffic.
    perform pg_catalog.pg_sleep(0.01);
    commit;
  end loop;
end
$$;
