-- The library's workers, the latest runs of schedules, and what a job keeps when it fails and is retried.

-- A call that waits for this upgrade must do so before it enters the functions that change with these tables.
lock table trunkline.queues;
lock table trunkline.settings;

-- What a worker was doing for one of its jobs when it reported.
create type trunkline.reported_job as (
  queue_name text,
  concurrency integer,
  running integer,
  -- These two describe the handlers that had run longest. Durations do not depend on the worker's clock being right.
  message_ids uuid[],
  durations_ms integer[]
);

-- The latest report of each worker. The table is logged, because a standby cannot read an unlogged one. Only its key
-- has an index, so that updates can be HOT.
create table trunkline.worker_reports (
  id uuid primary key,
  started_at timestamptz not null,
  seen_at timestamptz not null,
  pid integer not null,
  is_stopping boolean not null,
  account_id text not null,
  role_name text not null,
  host text not null,
  label text,
  jobs trunkline.reported_job[] not null
) with (fillfactor = 50);

-- The first sent_at under this message ID, and the receives before the latest retry. Each is null until sent_at or
-- receive_count starts anew.
alter table trunkline.messages add column original_sent_at timestamptz;
alter table trunkline.messages add column earlier_attempts integer;
alter table trunkline.archive_entries add column original_sent_at timestamptz;
alter table trunkline.archive_entries add column earlier_attempts integer;

alter type trunkline.traced_message add attribute first_sent_at timestamptz;
alter type trunkline.traced_message add attribute total_attempts integer;

-- The run before last_message_id. Plain schedules now have both.
alter table trunkline.schedules add column previous_message_id uuid;
