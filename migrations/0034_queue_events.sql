-- The administrative changes behind the view queue_events.

-- Queues are referenced by name, so an event outlives its queue. The key needs no sequence, which a logical replica
-- would have to catch up.
create table trunkline.event_log (
  id uuid primary key,
  occurred_at timestamptz not null,
  account_id text not null,
  -- Null for a schedule of a topic.
  queue_name text,
  action text not null,
  actor text not null,
  source text not null,
  login_role text not null,
  application_name text,
  details jsonb not null
);

create index event_log_time_idx on trunkline.event_log (occurred_at);
-- The account is left out, so that a query that names only the queue reads its events in order.
create index event_log_queue_idx on trunkline.event_log (queue_name, occurred_at);

-- Null means 90 days, because storing that here would stop a logical replica that has not been upgraded.
alter table trunkline.settings add column event_retention interval;
alter table trunkline.settings add constraint settings_event_retention_check
  check (event_retention between interval '0' and interval '100 years');
