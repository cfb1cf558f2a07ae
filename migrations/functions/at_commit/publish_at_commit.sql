-- Publishes one message when the caller's transaction commits, to the subscriptions that the topic has then.
create or replace function trunkline.publish_at_commit(
  topic_name text,
  message text,
  subject text default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  message_deduplication_id text default null,
  trace_header text default null,
  message_structure text default null
)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  -- An assignment is cheaper than `perform`.
  v_ignored text;
begin
  v_ignored := trunkline._stage_publish(
    topic_name, trunkline._require_text_body(message), subject, message_attributes, message_group_id,
    message_deduplication_id, trace_header, message_structure
  );
end
$$;

-- The same for json.
create or replace function trunkline.publish_at_commit(
  topic_name text,
  message json,
  subject text default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  message_deduplication_id text default null,
  trace_header text default null,
  message_structure text default null
)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_ignored text;
begin
  v_ignored := trunkline._stage_publish(
    topic_name, trunkline._body_text(message), subject, message_attributes, message_group_id,
    message_deduplication_id, trace_header, message_structure
  );
end
$$;

-- The same for jsonb.
create or replace function trunkline.publish_at_commit(
  topic_name text,
  message jsonb,
  subject text default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  message_deduplication_id text default null,
  trace_header text default null,
  message_structure text default null
)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_ignored text;
begin
  v_ignored := trunkline._stage_publish(
    topic_name, trunkline._body_text(message), subject, message_attributes, message_group_id,
    message_deduplication_id, trace_header, message_structure
  );
end
$$;

-- Authorizes and validates a publish, as _stage_send does a send.
create or replace function trunkline._stage_publish(
  p_topic_name text,
  p_message text,
  p_subject text,
  p_attributes anycompatible,
  p_group_id text,
  p_deduplication_id text,
  p_trace_header text,
  p_structure text
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set plan_cache_mode = force_generic_plan
as $$
declare
  v_attributes constant jsonb := case
    when p_attributes is not null then trunkline._require_json_object(p_attributes, 'MessageAttributes')
  end;
  v_topic constant trunkline.topics := trunkline._find_topic(p_topic_name, 'publish');
  v_accepted trunkline.notification;
  v_ignored text;
begin
  if p_deduplication_id is null and v_topic.attributes ->> 'ContentBasedDeduplication' = 'true' then
    p_deduplication_id := trunkline._content_deduplication_id(p_message);
  end if;
  v_accepted := trunkline._accept_notification(
    v_topic, p_message, p_subject, v_attributes, p_group_id,
    trunkline._staged_deduplication_id(v_topic.is_fifo, p_deduplication_id), p_trace_header, p_structure
  );
  v_ignored := trunkline._stage_message(
    true, v_topic.account_id, v_topic.name, p_message, v_attributes, p_group_id, p_deduplication_id, p_trace_header,
    p_subject => p_subject, p_structure => p_structure
  );
end
$$;
