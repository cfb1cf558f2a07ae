-- Stores `Report` of src/client/worker/presence.ts, or removes the worker if the report is null. It leaves out the jobs
-- that the caller may not receive. In a read-only session it returns false, since errors would only fill the log.
create or replace function trunkline._record_worker(p_id uuid, p_report jsonb)
returns boolean
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_now constant timestamptz := clock_timestamp();
  v_role constant text := trunkline._caller();
  v_account_id constant text := trunkline._account_id();
  v_jobs constant trunkline.reported_job[] := array(
    select job
    from jsonb_populate_recordset(null::trunkline.reported_job, p_report -> 'jobs') as job
    where trunkline._is_granted(v_account_id, job.queue_name, 'receive')
  );
  v_waiting constant text[] := array(
    select queue_name from unnest(v_jobs) where p_report -> 'waitingQueueNames' @> to_jsonb(queue_name)
  );
begin
  if current_setting('transaction_read_only') = 'on' then
    return false;
  end if;
  -- The next report replaces a lost one, so none waits for a disk or a standby.
  if pg_current_xact_id_if_assigned() is null then
    perform set_config('synchronous_commit', 'off', true);
  end if;
  if cardinality(v_jobs) = 0 then
    delete from trunkline.worker_reports where id = p_id and role_name = v_role;
    return true;
  end if;

  update trunkline.worker_reports
  set seen_at = v_now, is_stopping = (p_report -> 'isStopping')::boolean, jobs = v_jobs, waiting_queue_names = v_waiting
  where id = p_id and role_name = v_role;
  if found then
    return true;
  end if;
  -- Each new row makes room by removing those of crashed workers, so the table needs no maintenance.
  delete from trunkline.worker_reports
  where id = any (array(
    select id
    from trunkline.worker_reports
    where id not in (select id from trunkline._live_workers)
    limit 100
    for update skip locked
  ));
  insert into trunkline.worker_reports (
    id, started_at, seen_at, pid, is_stopping, account_id, role_name, host, label, jobs, waiting_queue_names
  )
  values (
    p_id, v_now - (p_report -> 'uptimeMs')::bigint * interval '1 millisecond', v_now, (p_report -> 'pid')::integer,
    (p_report -> 'isStopping')::boolean, v_account_id, v_role, p_report ->> 'host', p_report ->> 'label', v_jobs,
    v_waiting
  )
  on conflict do nothing;
  return true;
end
$$;
