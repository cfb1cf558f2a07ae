-- Validates message attributes and returns them without nulls, or null for none. Raises TQ103. The rules are those of
-- SQS, except that there can be more than ten and that a custom type needs a label.
create or replace function trunkline._accept_notification_attributes(p_attributes jsonb)
returns jsonb
language plpgsql
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_attributes constant jsonb := nullif(nullif(jsonb_strip_nulls(p_attributes), '{}'), 'null');
  v_hint text;
begin
  if jsonb_typeof(v_attributes) <> 'object' then
    raise exception 'Message attributes must be a JSON object.' using errcode = 'TQ103';
  elsif v_attributes @? '$.*.DataType ? (@ like_regex "^[^.]+[.]$")' then
    raise exception 'The type of a message attribute must have a label after its period.' using errcode = 'TQ103';
  end if;
  perform trunkline._validate_message_attributes(jsonb_build_object(key, value)) from jsonb_each(v_attributes);
  return v_attributes;
exception when sqlstate 'TQ012' or sqlstate 'TQ015' then
  get stacked diagnostics v_hint = pg_exception_hint;
  if v_hint <> '' then
    raise exception using errcode = 'TQ103', message = left(sqlerrm, 500), hint = v_hint;
  end if;
  raise exception using errcode = 'TQ103', message = left(sqlerrm, 500);
end
$$;

-- Returns the part of a message with a MessageStructure that is meant for queues.
create or replace function trunkline._structured_body(p_message text, p_structure text)
returns text
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_parts constant jsonb := trunkline._json_value(p_message);
  v_body constant text := v_parts ->> case when jsonb_typeof(v_parts -> 'sqs') = 'string' then 'sqs' else 'default' end;
begin
  if p_structure <> 'json' then
    perform trunkline._reject_parameter('MessageStructure: Must be json.');
  elsif jsonb_typeof(v_parts) <> 'object' then
    perform trunkline._reject_parameter('Message Structure - JSON message body failed to parse');
  elsif jsonb_typeof(v_parts -> 'default') is distinct from 'string' then
    perform trunkline._reject_parameter('Message Structure - No default entry in JSON message body');
  elsif v_body = '' then
    perform trunkline._reject_parameter('Empty message');
  end if;
  return v_body;
end
$$;

-- Validates a message once for all subscriptions. Raises TQ102 or TQ103.
create or replace function trunkline._accept_notification(
  p_topic trunkline.topics,
  p_message text,
  p_subject text,
  p_attributes jsonb,
  p_group_id text,
  p_deduplication_id text,
  p_trace_header text,
  p_structure text
)
returns trunkline.notification
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_size_bytes integer := octet_length(p_message);
  v_attributes jsonb := p_attributes;
  v_raw_failure text;
  v_problem text;
begin
  if p_attributes is not null then
    if not trunkline._are_common_attributes(array[p_attributes]) then
      p_attributes := trunkline._accept_notification_attributes(p_attributes);
      v_attributes := p_attributes;
      select 'too_many_attributes' into v_raw_failure from jsonb_object_keys(p_attributes) offset 10 limit 1;
    end if;
    v_size_bytes := v_size_bytes + coalesce(trunkline._message_attributes_size(p_attributes), 0);
  end if;

  if coalesce(p_message, '') = '' then
    v_problem := 'Empty message';
  elsif v_size_bytes > trunkline._topic_size_limit(p_topic.attributes) then
    v_problem := format('Message too long. The limit is %s bytes.', trunkline._topic_size_limit(p_topic.attributes));
  elsif p_topic.is_fifo or num_nonnulls(p_subject, p_group_id, p_deduplication_id, p_trace_header) > 0 then
    if p_deduplication_id is null and p_topic.attributes ->> 'ContentBasedDeduplication' = 'true' then
      p_deduplication_id := encode(sha256(convert_to(p_message, 'UTF8')), 'hex');
    end if;
    v_problem := case
      when length(p_subject) not between 1 and 99 or p_subject ~ E'[\\u0001-\\u001f\\u007f-\\u009f]'
        then 'Subject: Must be 1 to 99 characters, without control characters.'
      when p_topic.is_fifo and p_group_id is null then 'The MessageGroupId parameter is required for FIFO topics'
      when p_topic.is_fifo and p_deduplication_id is null
        then 'The topic should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly'
      when not p_topic.is_fifo and p_deduplication_id is not null
        then 'MessageDeduplicationId: Only valid for FIFO topics.'
      when not trunkline._is_message_identifier(p_group_id)
        then 'MessageGroupId: Must be 1 to 128 ASCII letters, digits or punctuation marks.'
      when not trunkline._is_message_identifier(p_deduplication_id)
        then 'MessageDeduplicationId: Must be 1 to 128 ASCII letters, digits or punctuation marks.'
      when p_trace_header = '' or trunkline._has_forbidden_characters(p_trace_header)
        then 'AWSTraceHeader: Must not be empty or contain control characters.'
    end;
  end if;
  if v_problem is not null then
    perform trunkline._reject_parameter(v_problem);
  end if;

  if p_structure is not null then
    p_message := trunkline._structured_body(p_message, p_structure);
    v_size_bytes := octet_length(p_message);
    v_attributes := null;
    v_raw_failure := null;
  end if;
  if trunkline._has_forbidden_characters(p_message) then
    v_raw_failure := 'invalid_characters';
  end if;
  return row(
    gen_random_uuid(), null, p_message, p_subject, v_attributes, p_attributes, p_group_id, p_deduplication_id,
    p_trace_header, v_size_bytes, v_raw_failure, null, null
  )::trunkline.notification;
end
$$;
