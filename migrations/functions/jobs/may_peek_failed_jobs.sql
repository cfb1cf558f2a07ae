-- Returns whether a dead-letter queue has failed jobs of one kind, and the caller may peek at it. No index finds the dead
-- letters of one source, so job_overview would otherwise read the whole queue once for every kind of job.
create or replace function trunkline._may_peek_failed_jobs(p_dead_letter_queue_arn text, p_job_name text)
returns boolean
language plpgsql
stable
strict
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  if not trunkline._may_peek(split_part(p_dead_letter_queue_arn, ':', 5), split_part(p_dead_letter_queue_arn, ':', 6)) then
    return false;
  end if;
  return exists (
    select
    from trunkline.queues as holder
    where holder.account_id = split_part(p_dead_letter_queue_arn, ':', 5)
      and holder.name = split_part(p_dead_letter_queue_arn, ':', 6)
      and trunkline._dead_letters_from(holder.id, p_job_name) > 0
  );
end
$$;
