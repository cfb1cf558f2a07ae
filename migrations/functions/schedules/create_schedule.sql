-- Creates or replaces a schedule in the caller's transaction, and returns the time of its next run.
create or replace function trunkline.create_schedule(
  schedule_name text,
  queue_name text default null,
  topic_name text default null,
  message_body text default null,
  cron text default null,
  send_at timestamptz default null,
  time_zone text default null,
  missed_runs text default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  subject text default null,
  owner text default null
)
returns timestamptz
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  return trunkline._store_schedule(trunkline._with_schedule_owner(trunkline._accept_schedule(
    schedule_name, queue_name, topic_name, message_body, cron, send_at, time_zone, missed_runs,
    trunkline._require_json_object(message_attributes, 'MessageAttributes'), message_group_id, subject
  ), owner));
end
$$;

-- The same for json and jsonb. These require the body, so that a call without one is not ambiguous.
create or replace function trunkline.create_schedule(
  schedule_name text,
  message_body json,
  queue_name text default null,
  topic_name text default null,
  cron text default null,
  send_at timestamptz default null,
  time_zone text default null,
  missed_runs text default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  subject text default null,
  owner text default null
)
returns timestamptz
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  return trunkline._store_schedule(trunkline._with_schedule_owner(trunkline._accept_schedule(
    schedule_name, queue_name, topic_name, trunkline._body_text(message_body), cron, send_at, time_zone, missed_runs,
    trunkline._require_json_object(message_attributes, 'MessageAttributes'), message_group_id, subject
  ), owner));
end
$$;

create or replace function trunkline.create_schedule(
  schedule_name text,
  message_body jsonb,
  queue_name text default null,
  topic_name text default null,
  cron text default null,
  send_at timestamptz default null,
  time_zone text default null,
  missed_runs text default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  subject text default null,
  owner text default null
)
returns timestamptz
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  return trunkline._store_schedule(trunkline._with_schedule_owner(trunkline._accept_schedule(
    schedule_name, queue_name, topic_name, trunkline._body_text(message_body), cron, send_at, time_zone, missed_runs,
    trunkline._require_json_object(message_attributes, 'MessageAttributes'), message_group_id, subject
  ), owner));
end
$$;
