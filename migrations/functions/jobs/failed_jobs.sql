-- Both functions return an outcome of the public repair functions, and touch only what this job has dead-lettered.

-- Returns the dead-letter queue that holds a failed job, after checking that the caller may take it from there. Returns
-- nulls for any other message.
create or replace function trunkline._queue_of_failed_job(p_job trunkline.queues, p_traced trunkline.traced_message)
returns trunkline.queues
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  if p_traced.dead_letter_source = p_job.name and p_traced.archived_at is null then
    return trunkline._find_queue(p_traced.queue_name, 'receive');
  end if;
  return null;
end
$$;

-- Gives a failed job fresh attempts under the same message ID, or ends a backoff. It never advances a sendAt.
create or replace function trunkline._retry_job(p_queue_name text, p_message_id text)
returns text
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_job constant trunkline.queues := trunkline._find_queue(p_queue_name, 'any');
  v_traced constant trunkline.traced_message := trunkline._trace_message(v_job, trunkline._require_message_id(p_message_id));
  v_holder constant trunkline.queues := trunkline._queue_of_failed_job(v_job, v_traced);
begin
  if v_holder.id is not null then
    perform trunkline._find_queue(p_queue_name, 'send_direct');
    return (
      select trunkline._public_outcome(v_holder, outcome, 'redriven')
      from trunkline._redrive_selection(v_holder, array[v_traced.id], null, '{}', false, p_keeps_ids => true)
    );
  elsif v_traced.queue_name = v_job.name and v_traced.retry_at is not null then
    perform trunkline._find_queue(p_queue_name, 'receive');
    if v_traced.message_key is not null and trunkline._is_superseded(v_job.id, v_traced.message_key, v_traced.id) then
      return 'superseded';
    end if;
    return (
      select trunkline._public_outcome(v_job, outcome, 'expedited')
      from trunkline._expedite_selection(v_job, array[v_traced.id])
    );
  end if;
  return case when v_traced.state = 'other_database' then 'other_database' else 'not_found' end;
end
$$;

-- Moves a failed job from its dead-letter queue into the job's own archive.
create or replace function trunkline._discard_job(p_queue_name text, p_message_id text)
returns text
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_job constant trunkline.queues := trunkline._find_queue(p_queue_name, 'any');
  v_traced constant trunkline.traced_message := trunkline._trace_message(v_job, trunkline._require_message_id(p_message_id));
  v_holder trunkline.queues := trunkline._queue_of_failed_job(v_job, v_traced);
  v_outcome text;
begin
  if v_holder.id is null then
    return case when v_traced.state = 'other_database' then 'other_database' else 'not_found' end;
  end if;
  v_holder.archive_id := coalesce(v_job.archive_id, v_holder.archive_id);
  select outcome into v_outcome from trunkline._discard_selection(v_holder, array[v_traced.id], false);
  if v_outcome = 'done' and v_job.archive_id is not null then
    perform trunkline._record_locations(v_job, array[p_message_id::uuid], array[v_traced.id]);
  end if;
  return trunkline._public_outcome(v_holder, v_outcome, 'discarded');
end
$$;
