-- A step of a job's clear that is waiting for the upgrade's locks resumes with its body of 0.16.0, which calls this.
create or replace function trunkline._next_jobs_in_phase(
  p_holder trunkline.queues,
  p_job_name text,
  p_phase text,
  p_before_id bigint,
  p_limit bigint,
  out ids bigint[],
  out last_id bigint
)
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select * from trunkline._next_jobs_to_clear(p_holder, p_job_name, p_phase, false, p_before_id, p_limit)
$$;
