-- Returns the column of a Policy attribute. An empty text removes it. Raises TQ002 when a quota of AWS is exceeded,
-- TQ011 for too many principals, and what _check_policy raises.
create or replace function trunkline._parse_policy(p_value text)
returns jsonb
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_most record;
begin
  if p_value = '' then
    return '{"policy": null}';
  elsif octet_length(p_value) > 8192 then
    raise exception 'Submitted policy is over max allowed size.' using errcode = 'TQ002';
  end if;
  perform trunkline._check_policy(p_value, false);

  select
    count(*) as statements,
    max(cardinality(trunkline._texts(coalesce(given.statement -> 'Action', given.statement -> 'NotAction')))) as actions,
    max((select count(*) from jsonb_path_query(given.statement, '$.Condition.*.*'))) as conditions,
    max((select count(distinct name) from jsonb_path_query(given.statement, '$.Principal.*[*]') as name)) as principals
  into v_most
  from (select value::jsonb from trunkline._policy_statements(p_value) as value) as given (statement);
  if v_most.statements > 20 then
    raise exception '% statements were found in the submitted policy, max allowed is 20', v_most.statements
      using errcode = 'TQ002';
  elsif v_most.actions > 7 then
    raise exception '% actions were found in a statement from the submitted policy, max allowed is 7', v_most.actions
      using errcode = 'TQ002';
  elsif v_most.conditions > 10 then
    raise exception '% conditions were found in a statement from the submitted policy, max allowed is 10', v_most.conditions
      using errcode = 'TQ002';
  elsif v_most.principals > 50 then
    raise exception 'Invalid value for the parameter % principals were found in a statement from the submitted policy, max allowed is 50.', v_most.principals
      using errcode = 'TQ011';
  end if;
  return jsonb_build_object('policy', p_value);
end
$$;

-- Returns whether a redrive attribute is empty, or an object with only null members, as templates write an unused one.
create or replace function trunkline._is_unset(p_value text)
returns boolean
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_value constant jsonb := trunkline._json_value(p_value);
begin
  return p_value = '' or v_value <> '{}' and jsonb_strip_nulls(v_value) = '{}';
end
$$;

-- Returns the columns of a RedrivePolicy attribute. Raises TQ012 when it is malformed. Whether its dead-letter queue
-- exists is checked elsewhere. An empty text removes the policy.
create or replace function trunkline._parse_redrive_policy(p_value text)
returns jsonb
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_policy constant jsonb := jsonb_strip_nulls(trunkline._json_value(p_value));
  v_member text;
  v_count constant text := v_policy ->> 'maxReceiveCount';
  v_arn constant text := v_policy ->> 'deadLetterTargetArn';
  v_reason text;
begin
  if trunkline._is_unset(p_value) then
    return '{"dead_letter_target_arn": null, "max_receive_count": null}';
  elsif length(p_value) > 1024 then
    raise exception 'Invalid value for the parameter RedrivePolicy. Reason: Redrive policy has more than 1024 characters.'
      using errcode = 'TQ012';
  end if;
  if jsonb_typeof(v_policy) <> 'object' then
    raise exception 'Invalid value for the parameter RedrivePolicy. Reason: Redrive policy is not a valid JSON map.'
      using errcode = 'TQ012';
  end if;
  foreach v_member in array array['maxReceiveCount', 'deadLetterTargetArn'] loop
    if v_policy ->> v_member is null then
      raise exception 'Value % for parameter RedrivePolicy is invalid. Reason: Redrive policy does not contain mandatory attribute: %.',
        p_value, v_member
        using errcode = 'TQ012';
    end if;
  end loop;
  if v_count !~ '^[0-9]{1,4}$' or v_count::integer not between 1 and 1000 then
    raise exception 'Value % for parameter RedrivePolicy is invalid. Reason: Invalid value for maxReceiveCount: %, valid values are from 1 to 1000 both inclusive.',
      p_value, v_count
      using errcode = 'TQ012';
  end if;
  v_reason := case
    when v_arn !~ '^arn:[a-z-]+:[a-z0-9-]+:[a-z0-9-]+:[0-9]{12}:[^:]+$'
      then 'Dead-letter target ARN should be fully qualified ARN.'
    when v_policy - 'maxReceiveCount' - 'deadLetterTargetArn' <> '{}'
      then 'Only following attributes are supported: [maxReceiveCount, deadLetterTargetArn].'
    when split_part(v_arn, ':', 3) <> 'sqs' then 'Only SQS queues are valid resources for deadLetterTargetArn.'
  end;
  if v_reason is not null then
    raise exception 'Value % for parameter RedrivePolicy is invalid. Reason: %', p_value, v_reason
      using errcode = 'TQ012';
  end if;
  return jsonb_build_object(
    'dead_letter_target_arn', v_arn,
    'max_receive_count', v_count::integer
  );
end
$$;

-- Returns the column of a RedriveAllowPolicy attribute. Raises TQ012 when it is malformed. An empty text removes it.
create or replace function trunkline._parse_redrive_allow_policy(p_value text)
returns jsonb
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_policy constant jsonb := jsonb_strip_nulls(trunkline._json_value(p_value));
  v_permission text := v_policy ->> 'redrivePermission';
  v_sources jsonb := v_policy -> 'sourceQueueArns';
  v_reason text;
begin
  if trunkline._is_unset(p_value) then
    return '{"redrive_allow_policy": null}';
  end if;
  if jsonb_typeof(v_policy) <> 'object'
    or coalesce(v_permission, '') not in ('allowAll', 'denyAll', 'byQueue')
    or v_policy - 'redrivePermission' - 'sourceQueueArns' <> '{}'
    or jsonb_typeof(v_sources) <> 'array'
    or jsonb_path_exists(v_sources, '$[*] ? (@.type() != "string")')
  then
    -- SQS has a curly apostrophe here. It is written as bytes, so that a dump is ASCII.
    raise exception E'Invalid value for the parameter RedriveAllowPolicy. Reason: Amazon SQS can\x27t create the redrive allow policy, as it\xe2\x80\x99s in an unsupported format.'
      using errcode = 'TQ012';
  end if;
  v_reason := case
    when v_permission <> 'byQueue' and v_sources is not null
      then 'To specify one or more source queue ARNs, you must set redrivePermission to byQueue.'
    when v_permission = 'byQueue' and coalesce(jsonb_array_length(v_sources), 0) = 0
      then 'When you specify the byQueue permission type, you must also specify one or more sourceQueueArns values.'
    when jsonb_array_length(v_sources) > 10
      then 'The maximum number of source queue ARNs you can specify is 10.'
    when exists (select from jsonb_array_elements_text(v_sources) as arn where not trunkline._is_queue_arn(arn))
      then 'Each of the sourceQueueArns must have the format arn:<partition>:sqs:<region>:<account-id>:<queue-name>.'
  end;
  if v_reason is not null then
    raise exception 'Value % for parameter RedriveAllowPolicy is invalid. Reason: Amazon SQS can''t create the redrive allow policy. %',
      p_value, v_reason
      using errcode = 'TQ012';
  end if;
  return jsonb_build_object('redrive_allow_policy', p_value);
end
$$;
