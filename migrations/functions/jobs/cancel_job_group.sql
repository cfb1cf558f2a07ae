-- One step of a job's cancel({ group }). Like _clear_jobs, it goes from the newest job to the oldest, and returns
-- `ClearStep` of src/client/jobs/whole-job.ts.
--
-- A FIFO group takes a single step, which holds the group's lock from the first batch on. Between two steps, the running
-- job could finish and the next one start.
create or replace function trunkline._cancel_job_group(p_queue_name text, p_group_id text, p_before_id bigint)
returns json
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_job constant trunkline.queues := trunkline._find_local_queue(p_queue_name, 'receive');
  v_ids bigint[];
  v_last_id bigint;
  v_batch bigint[];
  v_locked record;
  v_locked_id bigint;
  v_count bigint := 0;
begin
  if v_job.is_fifo then
    -- As in _group_head, only messages_group_idx can serve this condition.
    v_ids := array(
      select message.id
      from trunkline.messages as message
      where message.queue_id = v_job.id
        and (message.group_id, message.id) < (p_group_id, coalesce(p_before_id, 9223372036854775807))
        and message.group_id >= p_group_id
        and message.deduplication_id is not null
      order by message.group_id, message.id
    );
  else
    select ids, last_id into v_ids, v_last_id
    from trunkline._next_jobs_to_clear(
      v_job, v_job.name, null, p_is_due_only => false, p_before_id => p_before_id, p_limit => 1000, p_group_id => p_group_id
    );
  end if;

  -- As in cancel_messages, so that a transactional handler does not wait for this transaction.
  perform pg_advisory_xact_lock_shared(trunkline._cancel_lock(v_job.id));
  for v_batch in select ids from trunkline._id_batches(v_ids) as ids order by ids[1] desc loop
    v_locked := trunkline._lock_selected_messages(v_job, null, v_batch, p_takes_in_flight => true, p_now => null);
    select greatest(v_locked_id, max(given.id)) into v_locked_id
    from unnest(v_batch, v_locked.outcomes) as given (id, outcome)
    where given.outcome = 'busy';
    if v_job.is_fifo and v_locked_id is not null then
      -- The jobs in front of a locked one stay, or it would start in their place.
      v_locked_id := v_batch[cardinality(v_batch)];
      exit;
    end if;
    -- A send of its key may have moved a job to another group since it was found.
    v_batch := array(
      select message.id
      from trunkline.messages as message
      where message.ctid = any (v_locked.tids) and message.queue_id + 0 = v_job.id and message.group_id = p_group_id
    );
    continue when v_batch = '{}';
    v_count := v_count + cardinality(array_positions(
      trunkline._delete_selected_batch(v_job, v_batch, p_takes_in_flight => true, p_is_autocommit => false), 'done'
    ));
  end loop;
  perform trunkline._record_repair(v_job, 'discard_messages', v_count);
  return json_build_object('count', v_count, 'next', v_last_id::text, 'locked', (v_locked_id + 1)::text);
end
$$;
