-- Returns what the last migrate has declared. An operator's change of a limit does not show.
create or replace function trunkline._describe_job(p_queue_name text)
returns jsonb
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_job constant trunkline.queues := trunkline._find_queue(p_queue_name, 'any');
begin
  return coalesce(v_job.declared_limits, '{}')
    || jsonb_build_object('attempts', v_job.max_receive_count, 'onFailed', trunkline._hook_queue_name(v_job) is not null)
    || coalesce((
      select jsonb_build_object('cron', cron, 'timeZone', time_zone)
      from trunkline.schedules
      where account_id = v_job.account_id and name = 'job:' || v_job.name
      order by changed_at desc
      limit 1
    ), '{}');
end
$$;
