-- What a job's schedule needs when its runs fail, or when it cannot send them.

-- A call that waits for this upgrade must do so before it enters the functions that change with this table.
lock table trunkline.settings;

-- The runs before last_message_id that were unfinished at the latest due time, oldest first. Null if there were none.
alter table trunkline.schedules add column earlier_message_ids uuid[];

-- This serves queue_problems.
create index schedules_failing_jobs_idx on trunkline.schedules (account_id, queue_name, is_blocked, failing_since)
  where failing_since is not null and is_job;
