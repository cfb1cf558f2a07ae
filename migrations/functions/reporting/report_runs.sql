-- What has become of the runs of a schedule. Each run takes a few index lookups.

-- Returns the phase of a message that was sent to the named queue, as a job's `status` does. Inlined.
create or replace function trunkline._traced_phase(p_traced trunkline.traced_message, p_queue_name text)
returns text
language sql
immutable
return case
  when (p_traced).queue_name <> p_queue_name then 'dead_lettered'
  when (p_traced).state = 'in_flight' then case when (p_traced).retry_at is null then 'running' else 'retrying' end
  when (p_traced).state in ('visible', 'delayed')
    then case when (p_traced).receive_count = 0 then 'queued' else 'retrying' end
  when (p_traced).state = 'deleted' then 'done'
  when (p_traced).state = 'discarded' then 'canceled'
  else 'unknown'
end;

-- Does as _trace_message, but returns nulls if the queue has been deleted.
create or replace function trunkline._trace_run(p_account_id text, p_queue_name text, p_message_id uuid)
returns trunkline.traced_message
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
declare
  v_queue trunkline.queues;
begin
  select * into v_queue from trunkline.queues where account_id = p_account_id and name = p_queue_name;
  if not found then
    return null;
  end if;
  return trunkline._trace_message(v_queue, p_message_id);
end
$$;

create or replace function trunkline._report_run_phase(p_account_id text, p_queue_name text, p_message_id uuid)
returns text
language plpgsql
stable
strict
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_run constant trunkline.traced_message := trunkline._trace_run(p_account_id, p_queue_name, p_message_id);
begin
  return trunkline._traced_phase(v_run, p_queue_name);
end
$$;

-- Returns the newest of these runs that has failed an attempt, unless it or a later one has succeeded. The runs are
-- listed from the oldest to the newest.
create or replace function trunkline._report_failed_run(p_account_id text, p_queue_name text, p_message_ids uuid[])
returns uuid
language plpgsql
stable
strict
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_run trunkline.traced_message;
  v_phase text;
begin
  for v_place in reverse cardinality(p_message_ids)..1 loop
    continue when p_message_ids[v_place] is null;
    v_run := trunkline._trace_run(p_account_id, p_queue_name, p_message_ids[v_place]);
    v_phase := trunkline._traced_phase(v_run, p_queue_name);
    -- Without an archive, a success leaves no trace.
    if v_phase = 'done' or v_run.id is null then
      return null;
    -- An attempt that is running, or that a cancel has ended, has not failed.
    elsif v_run.dead_letter_source is not null
      or v_run.last_error is not null
      or v_run.total_attempts > (v_phase in ('running', 'canceled'))::integer
    then
      return p_message_ids[v_place];
    end if;
  end loop;
  return null;
end
$$;
