-- One attempt of a job's erase, by its ID, key or group. Returns `EraseAttempt` of src/client/jobs/erase.ts.
create or replace function trunkline._erase_jobs(p_queue_name text, p_message_id text, p_key text, p_group_id text)
returns json
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_job constant trunkline.queues := trunkline._find_local_queue(p_queue_name, 'manage');
  v_id uuid := trunkline._require_message_id(p_message_id);
  v_message_ids uuid[];
  v_is_locked boolean;
  v_is_elsewhere boolean;
begin
  if num_nonnulls(p_message_id, p_key, p_group_id) <> 1 then
    raise exception 'The request must contain one of the parameters MessageId, MessageKey and MessageGroupId.'
      using errcode = 'TQ013';
  elsif v_id is null then
    perform trunkline._store_staged_now();
    select array_agg(distinct id) filter (where id is not null), bool_or(not is_complete)
    into v_message_ids, v_is_locked
    from trunkline._erase_matches(v_job.account_id, v_job.name, jsonb_strip_nulls(jsonb_build_object('group', p_group_id)), p_key)
    left join unnest(message_ids) as id on true;
    perform trunkline._record_repair(v_job, 'erase_messages', cardinality(v_message_ids));
    select bool_or(trunkline._spans_databases(queue)) into v_is_elsewhere
    from trunkline.queues as queue
    where account_id = v_job.account_id and name = any (trunkline._dead_letter_chain(v_job));
  else
    -- The value of a send that returned this ID can be in a successor, as _find_successor explains.
    loop
      v_message_ids := v_message_ids || v_id;
      v_id := trunkline._copy_message_id(v_id);
      exit when not exists (select from trunkline.message_locations where message_id = v_id);
    end loop;
    select array_agg(message_id) filter (where outcome = 'erased'), bool_or(outcome = 'locked'), bool_or(outcome = 'other_database')
    into v_message_ids, v_is_locked, v_is_elsewhere
    from trunkline._erase_messages(v_job, v_message_ids);
  end if;
  return json_build_object(
    'count', coalesce(cardinality(v_message_ids), 0),
    'messageIds', coalesce(v_message_ids, '{}'),
    'isLocked', v_is_locked is true,
    'isElsewhere', v_is_elsewhere
  );
end
$$;
