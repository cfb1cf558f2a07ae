-- Validates topic attributes and returns them as strings, with null for those to remove. Raises TQ102.
create or replace function trunkline._parse_topic_attributes(p_attributes jsonb, p_is_fifo boolean)
returns jsonb
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_feedback constant text := '^(SQS|HTTP|Lambda|Firehose|Application)';
  v_parsed jsonb := '{}';
  v_name text;
  v_value text;
  v_number integer;
  v_problem text;
begin
  for v_name, v_value in select key, nullif(value, '') from jsonb_each_text(p_attributes) loop
    v_number := coalesce(substring(v_value from '^[0-9]{1,9}$')::integer, case when v_value is not null then -1 end);
    case
      when octet_length(v_value) > 30720 then
        v_problem := 'Must not exceed 30720 bytes.';
      when trunkline._has_forbidden_characters(v_value) then
        v_problem := 'Must not contain control characters.';
      when v_name = 'Policy' then
        perform trunkline._check_topic_policy(v_value) where v_value is not null;
      when v_name = 'DisplayName' then
        v_problem := case when length(v_value) > 100 then 'Must not exceed 100 characters.' end;
      when v_name = 'MaximumMessageSize' then
        v_problem := case when v_number not between 1024 and 1048576 then 'Must be between 1024 and 1048576.' end;
      when v_name = 'SignatureVersion' then
        v_problem := case when v_value not in ('1', '2') then 'Must be 1 or 2.' end;
      when v_name = 'TracingConfig' then
        v_problem := case when v_value not in ('PassThrough', 'Active') then 'Must be PassThrough or Active.' end;
      when v_name = 'DeliveryPolicy' then
        v_problem := case when jsonb_typeof(trunkline._json_value(v_value)) <> 'object' then 'Must be a JSON object.' end;
      when v_name = 'FifoTopic' then
        v_problem := 'Can only be set when the topic is created.';
      when v_name in ('ContentBasedDeduplication', 'FifoThroughputScope') and not p_is_fifo then
        v_problem := case when lower(v_value) <> 'false' then 'Only valid for FIFO topics.' end;
        v_value := null;
      when v_name = 'ContentBasedDeduplication' then
        v_value := trunkline._parse_boolean_attribute(v_name, v_value);
      when v_name = 'FifoThroughputScope' then
        v_problem := case when v_value not in ('Topic', 'MessageGroup') then 'Must be Topic or MessageGroup.' end;
      when v_name = 'ArchivePolicy' then
        v_problem := case when trunkline._json_value(v_value) <> '{}' then 'Topic archives are not supported.' end;
        v_value := null;
      when v_name ~ (v_feedback || 'SuccessFeedbackSampleRate$') then
        v_problem := case when v_number not between 0 and 100 then 'Must be between 0 and 100.' end;
      when v_name = 'KmsMasterKeyId' or v_name ~ (v_feedback || '(Success|Failure)FeedbackRoleArn$') then
        null;
      else
        perform trunkline._reject_parameter('AttributeName: Unknown topic attribute ' || v_name);
    end case;
    if v_problem is not null then
      perform trunkline._reject_parameter(left(v_name, 100) || ': ' || v_problem);
    end if;
    v_parsed := v_parsed || jsonb_build_object(v_name, v_value);
  end loop;
  return v_parsed;
end
$$;

create or replace function trunkline._topic_size_limit(p_attributes jsonb)
returns integer
language sql
immutable
return coalesce((p_attributes ->> 'MaximumMessageSize')::integer, 262144);

-- Sets the given attributes and keeps the others.
create or replace function trunkline._set_topic_attributes(p_account_id text, p_name text, p_attributes jsonb)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_topic trunkline.topics := trunkline._lock_topic(p_account_id, p_name);
  v_attributes constant jsonb :=
    jsonb_strip_nulls(v_topic.attributes || trunkline._parse_topic_attributes(p_attributes, v_topic.is_fifo));
begin
  update trunkline.topics
  set attributes = v_attributes,
      has_changed_deduplication_scope = coalesce(
        has_changed_deduplication_scope,
        nullif(v_attributes -> 'FifoThroughputScope' is distinct from attributes -> 'FifoThroughputScope', false)
      )
  where id = v_topic.id
  returning * into v_topic;
  perform trunkline._check_subscription_limit(v_topic);
end
$$;

-- Returns the topic's policy, or the one that SNS gives a new topic.
create or replace function trunkline._topic_policy(p_topic trunkline.topics)
returns text
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return coalesce(p_topic.attributes ->> 'Policy', format(
    '{"Version":"2008-10-17","Id":"__default_policy_ID","Statement":[{"Sid":"__default_statement_ID","Effect":"Allow",'
    '"Principal":{"AWS":"*"},"Action":["SNS:GetTopicAttributes","SNS:SetTopicAttributes","SNS:AddPermission",'
    '"SNS:RemovePermission","SNS:DeleteTopic","SNS:Subscribe","SNS:ListSubscriptionsByTopic","SNS:Publish"],'
    '"Resource":%s,"Condition":{"StringEquals":{"AWS:SourceOwner":%s}}}]}',
    to_json(trunkline._topic_arn(p_topic.account_id, p_topic.name)), to_json(p_topic.account_id)
  ));
end
$$;

-- Returns the result of GetTopicAttributes.
create or replace function trunkline._describe_topic(p_topic trunkline.topics)
returns jsonb
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return jsonb_build_object(
    'TopicArn', trunkline._topic_arn(p_topic.account_id, p_topic.name),
    'Owner', p_topic.account_id,
    'Policy', trunkline._topic_policy(p_topic),
    'DisplayName', '',
    'EffectiveDeliveryPolicy', coalesce(
      p_topic.attributes ->> 'DeliveryPolicy',
      '{"http":{"defaultHealthyRetryPolicy":{"minDelayTarget":20,"maxDelayTarget":20,"numRetries":3,'
      '"numMaxDelayRetries":0,"numNoDelayRetries":0,"numMinDelayRetries":0,"backoffFunction":"linear"},'
      '"disableSubscriptionOverrides":false,"defaultRequestPolicy":{"headerContentType":"text/plain; charset=UTF-8"}}}'
    ),
    'SubscriptionsConfirmed', (select count(*)::text from trunkline.subscriptions where topic_id = p_topic.id),
    'SubscriptionsPending', '0',
    'SubscriptionsDeleted', '0'
  )
    || case when p_topic.is_fifo then '{"FifoTopic": "true", "ContentBasedDeduplication": "false"}'::jsonb else '{}' end
    || p_topic.attributes;
end
$$;
