-- Returns what the last migrate has declared for a job: MigratedJob in src/client/worker/differences.ts. An operator's
-- change of a limit does not show. Returns null for a queue that is missing or not the caller's, because a worker asks
-- about all its jobs in one statement. failuresIn names the dead-letter queues in which a list finds its failed jobs.
create or replace function trunkline._describe_job(p_queue_name text)
returns jsonb
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_job trunkline.queues;
  v_schedule record;
begin
  begin
    v_job := trunkline._find_queue(p_queue_name, 'any');
  exception when sqlstate 'TQ001' or insufficient_privilege then
    return null;
  end;
  select cron, time_zone into v_schedule
  from trunkline.schedules
  where account_id = v_job.account_id and name = 'job:' || v_job.name and queue_name = v_job.name
  order by changed_at desc
  limit 1;
  return jsonb_build_object(
    'attempts', v_job.max_receive_count,
    'hasOnFailed', trunkline._hook_queue_name(v_job) is not null,
    'failuresIn', array(
      select holder.name
      from trunkline._dead_letter_holders(v_job.account_id, v_job.name, v_job.dead_letter_target_arn) as holder
      where trunkline._dead_letters_from(holder.id, v_job.name) > 0 and trunkline._may_peek(holder.account_id, holder.name)
    ),
    'limits', v_job.declared_limits,
    'cron', v_schedule.cron,
    'timeZone', v_schedule.time_zone,
    'visibilityLimitSeconds', (select visibility_timeout_limit_seconds from trunkline.settings)
  );
end
$$;
