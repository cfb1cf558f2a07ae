-- Cancels a run of a job's schedule whose attempt has just ended, if a newer run has been sent and an older one is
-- unfinished. It would otherwise wait as a third until the next due time. The caller has locked the message.
create or replace function trunkline._cancel_if_surplus_run(p_queue trunkline.queues, p_id bigint, p_now timestamptz)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_run record;
  v_earlier_ids uuid[];
begin
  -- The runs of a FIFO queue do not overlap.
  if p_queue.is_fifo then
    return;
  end if;
  select message_id, attributes #>> '{Trunkline.ScheduleName,StringValue}' as schedule_name into v_run
  from trunkline.messages
  where queue_id = p_queue.id and id = p_id
  limit 1;
  select earlier_message_ids[:array_position(earlier_message_ids, v_run.message_id) - 1] into v_earlier_ids
  from trunkline.schedules
  where account_id = p_queue.account_id and name = v_run.schedule_name
  order by changed_at desc
  limit 1;
  if exists (
    select
    from trunkline._find_messages(p_queue.id, array(select trunkline._embedded_row_id(unnest(v_earlier_ids))))
    where id is not null
  ) then
    perform trunkline._delete_selected_batch(p_queue, array[p_id], false, p_now, false);
  end if;
end
$$;
