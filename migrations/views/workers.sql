-- A worker reports once a minute, so this allows for one lost report.
create or replace view trunkline._live_workers as
select id, started_at, seen_at, pid, is_stopping, account_id, role_name, host, label, jobs, waiting_queue_names
from trunkline.worker_reports
where seen_at > (select trunkline._clock()) - interval '150 seconds';

create or replace view trunkline.workers as
select
  account_id,
  id as worker_id,
  host,
  pid,
  label,
  role_name,
  case when is_stopping then 'stopping' else 'running' end as state,
  started_at,
  seen_at,
  array(select queue_name from unnest(jobs) order by queue_name) as queue_names,
  (select least(sum(running), 2147483647)::integer from unnest(jobs)) as running
from trunkline._live_workers;

create or replace view trunkline.worker_jobs as
select
  worker.account_id,
  job.queue_name,
  worker.id as worker_id,
  worker.host,
  worker.pid,
  worker.label,
  worker.seen_at,
  job.concurrency,
  job.running,
  job.message_ids as running_message_ids,
  array(select worker.seen_at - unnest(job.durations_ms) * interval '1 millisecond') as running_since,
  (job.queue_name = any (worker.waiting_queue_names)) is true as is_waiting_after_crash
from trunkline._live_workers as worker
cross join lateral unnest(worker.jobs) as job;

comment on view trunkline.workers is 'One row per Worker of the library that has reported in the last 150 seconds.';
comment on column trunkline.workers.account_id is 'Account of its jobs.';
comment on column trunkline.workers.worker_id is 'A random ID, which is new at each start.';
comment on column trunkline.workers.host is 'Host name.';
comment on column trunkline.workers.pid is 'Process ID on that host.';
comment on column trunkline.workers.label is 'Its option label, such as a version.';
comment on column trunkline.workers.role_name is 'Its database role.';
comment on column trunkline.workers.state is 'Either running or stopping.';
comment on column trunkline.workers.started_at is 'When it was started.';
comment on column trunkline.workers.seen_at is 'Time of its latest report.';
comment on column trunkline.workers.queue_names is 'Names of its jobs.';
comment on column trunkline.workers.running is 'Running handlers, sampled every ten seconds.';

comment on view trunkline.worker_jobs is 'One row for each job name of each worker.';
comment on column trunkline.worker_jobs.account_id is 'Owning account.';
comment on column trunkline.worker_jobs.queue_name is 'Job name.';
comment on column trunkline.worker_jobs.worker_id is 'As in workers.';
comment on column trunkline.worker_jobs.host is 'Host name.';
comment on column trunkline.worker_jobs.pid is 'Process ID on that host.';
comment on column trunkline.worker_jobs.label is 'The worker''s option label, such as a version.';
comment on column trunkline.worker_jobs.seen_at is 'Time of the worker''s latest report.';
comment on column trunkline.worker_jobs.concurrency is 'The most handlers of this job that the worker runs at once.';
comment on column trunkline.worker_jobs.running is 'Running handlers, sampled every ten seconds.';
comment on column trunkline.worker_jobs.running_message_ids is 'The 20 messages that have run longest, in that order.';
comment on column trunkline.worker_jobs.running_since is 'When the handler of each of those messages started.';
comment on column trunkline.worker_jobs.is_waiting_after_crash is
  'Whether the worker is holding this job back while it retries the jobs that a crash interrupted.';
