-- Stores the progress of those attempts that still have their message. p_reports has a text for each receipt handle.
-- It locks no message, so it waits for no handler and no cancel. It leaves out a job that is being erased.
create or replace function trunkline._store_job_progress(p_queue_name text, p_reports json)
returns boolean
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(p_queue_name, 'receive');
  -- The insert needs a later snapshot than these locks.
  v_erased_handles constant text[] := array(
    select handle
    from json_object_keys(p_reports) as handle
    where not pg_try_advisory_xact_lock_shared(trunkline._progress_lock(trunkline._receipt_message_id(handle)))
  );
begin
  insert into trunkline.job_progress (queue_id, id, receipt_nonce, progress)
  select v_queue.id, held.id, held.receipt_nonce, report.value
  from json_each_text(p_reports) as report
  cross join lateral (
    select message.id, message.receipt_nonce
    from trunkline.messages as message
    where message.queue_id = v_queue.id and message.id = trunkline._receipt_message_id(report.key)
      and trunkline._receipt_handle(message.id, message.receipt_nonce) = report.key
    limit 1
  ) as held
  where octet_length(report.value) <= 1024 and report.key <> all (v_erased_handles)
  order by held.id
  on conflict (id, receipt_nonce) do update set progress = excluded.progress;
  return found;
end
$$;
