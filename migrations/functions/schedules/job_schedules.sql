-- The schedule of a job sends no run while its previous one still waits for its first receive.

create or replace function trunkline._mark_job_schedule(p_name text)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_hashjoin = off set enable_mergejoin = off
as $$
declare
  -- A schedule removes itself when its cron never fires again.
  v_tid constant tid := trunkline._schedule_tid(trunkline._lock_schedule(p_name, p_is_optional => true));
begin
  update trunkline.schedules set is_job = true, changed_at = clock_timestamp() where ctid = v_tid;
end
$$;

-- Stores the messages that these runs have sent in the schedules of jobs. Returns the runs with their present TIDs.
create or replace function trunkline._note_job_runs(p_runs trunkline.schedule_run[], p_message_ids uuid[])
returns trunkline.schedule_run[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_run trunkline.schedule_run;
  v_tid tid;
  v_number integer := 0;
  v_noted trunkline.schedule_run[];
begin
  foreach v_run in array p_runs loop
    v_number := v_number + 1;
    if p_message_ids[v_number] is not null then
      update trunkline.schedules set last_message_id = p_message_ids[v_number]
      where ctid = v_run.tid and is_job is not null
      returning ctid into v_tid;
      v_run.tid := coalesce(v_tid, v_run.tid);
    end if;
    v_noted := array_append(v_noted, v_run);
  end loop;
  return v_noted;
end
$$;

-- A run that a worker has given back without starting it has no first receive either.
create or replace function trunkline._is_run_waiting(p_queue_id bigint, p_message_id uuid)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return coalesce((
    select message.message_id = p_message_id and message.first_received_at is null
    from trunkline.messages as message
    where message.queue_id = p_queue_id and message.id = trunkline._embedded_row_id(p_message_id)
    limit 1
  ), false);
end
$$;

-- Creates or replaces the schedule that a job has under a key, and returns the time of its next run.
create or replace function trunkline._schedule_job(
  p_queue_name text,
  p_name text,
  p_key text,
  p_body text,
  p_cron text,
  p_time_zone text
)
returns timestamptz
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(p_queue_name, 'send');
  v_new trunkline.schedules := trunkline._accept_schedule(
    p_name, p_queue_name, null, p_body, p_cron, null, p_time_zone, null, null,
    case when v_queue.is_fifo then trunkline._group_of_key(v_queue, p_key) end, null
  );
begin
  v_new.is_job := true;
  return trunkline._store_schedule(v_new);
end
$$;
