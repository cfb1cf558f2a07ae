-- Sends one message and returns its ID. Unlike send_message, it returns no set, so RETURNING can call it. It runs with
-- the caller's privileges, and leaves routing and authorization to send_message.
create or replace function trunkline.send(
  queue_name text,
  message_body text,
  delay_seconds double precision default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  message_deduplication_id text default null,
  trace_header text default null
)
returns uuid
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  return (select message_id from trunkline.send_message(
    queue_name, message_body, trunkline._whole_seconds(delay_seconds), message_attributes, message_group_id,
    message_deduplication_id, trace_header
  ));
end
$$;

-- The same for json.
create or replace function trunkline.send(
  queue_name text,
  message_body json,
  delay_seconds double precision default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  message_deduplication_id text default null,
  trace_header text default null
)
returns uuid
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  return (select message_id from trunkline.send_message(
    queue_name, message_body, trunkline._whole_seconds(delay_seconds), message_attributes, message_group_id,
    message_deduplication_id, trace_header
  ));
end
$$;

-- The same for jsonb.
create or replace function trunkline.send(
  queue_name text,
  message_body jsonb,
  delay_seconds double precision default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  message_deduplication_id text default null,
  trace_header text default null
)
returns uuid
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  return (select message_id from trunkline.send_message(
    queue_name, message_body, trunkline._whole_seconds(delay_seconds), message_attributes, message_group_id,
    message_deduplication_id, trace_header
  ));
end
$$;
