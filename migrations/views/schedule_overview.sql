create or replace view trunkline.schedule_overview as
select
  account_id,
  name as schedule_name,
  queue_name,
  topic_name,
  cron,
  time_zone,
  missed_runs,
  case when paused_at is not null then 'paused' when failing_since is not null then 'failing' else 'active' end as status,
  due_at as next_run_at,
  attempt_at as next_attempt_at,
  last_due_at as last_run_at,
  last_sent_at,
  failing_since,
  last_error,
  coalesce(created_by, (select pg_get_userbyid(nspowner)::text from pg_namespace where nspname = 'trunkline'))
    as created_by,
  created_at,
  -- Without a server, maintenance may run only once a minute.
  coalesce(attempt_at < clock.now - interval '2 minutes', false) as is_overdue,
  coalesce(skipped_runs, 0) as skipped_runs,
  last_skipped_at,
  -- Each queue's copy of a published message has an ID of its own.
  case when queue_name is not null then last_message_id end as last_run_message_id,
  trunkline._report_run_phase(account_id, queue_name, last_message_id) as last_run_phase,
  trunkline._report_failed_run(account_id, queue_name, earlier_message_ids || previous_message_id || last_message_id)
    as failed_run_message_id
from trunkline.schedules
cross join trunkline._clock() as clock (now);

comment on view trunkline.schedule_overview is 'One row per schedule.';
comment on column trunkline.schedule_overview.account_id is 'Owning account.';
comment on column trunkline.schedule_overview.schedule_name is 'Schedule name.';
comment on column trunkline.schedule_overview.queue_name is 'Target queue.';
comment on column trunkline.schedule_overview.topic_name is 'Target topic.';
comment on column trunkline.schedule_overview.cron is 'Null if it sends once.';
comment on column trunkline.schedule_overview.time_zone is 'Zone of cron.';
comment on column trunkline.schedule_overview.missed_runs is 'Either once or skip.';
comment on column trunkline.schedule_overview.status is 'One of active, paused and failing.';
comment on column trunkline.schedule_overview.next_run_at is 'Next due time.';
comment on column trunkline.schedule_overview.next_attempt_at is 'Later after a failure. Null while paused.';
comment on column trunkline.schedule_overview.last_run_at is 'Due time last sent.';
comment on column trunkline.schedule_overview.last_sent_at is 'When that was sent.';
comment on column trunkline.schedule_overview.failing_since is 'Null unless failing.';
comment on column trunkline.schedule_overview.last_error is 'Why it is failing.';
comment on column trunkline.schedule_overview.created_by is 'Owner, whose privileges apply.';
comment on column trunkline.schedule_overview.created_at is 'Creation time.';
comment on column trunkline.schedule_overview.is_overdue is 'Whether the next attempt is over two minutes late.';
comment on column trunkline.schedule_overview.skipped_runs is 'Runs omitted by missed_runs or behind a job''s waiting run, at most 100 per outage.';
comment on column trunkline.schedule_overview.last_skipped_at is 'Due time last omitted.';
comment on column trunkline.schedule_overview.last_run_message_id is 'The latest run. Null for a topic.';
comment on column trunkline.schedule_overview.last_run_phase is
  'Its phase: queued, running, retrying, done, dead_lettered, canceled or unknown.';
comment on column trunkline.schedule_overview.failed_run_message_id is
  'The latest run that has failed an attempt. Null once it or a later run has succeeded.';
