-- Evaluates a queue's policy for one request: sqs:SendMessage by sns.amazonaws.com on behalf of a topic. This cannot be
-- left to src/access/policy, because a SQL publish involves no server. A test keeps the two in agreement.

-- Returns Allow, Deny, or null if no statement applies. What cannot be evaluated may deny, but never allows.
create or replace function trunkline._queue_policy_effect(p_queue trunkline.queues, p_topic trunkline.topics)
returns text
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_region constant text := (select settings.region from trunkline.settings);
  v_queue_arn constant text := trunkline._queue_arn(p_queue.account_id, p_queue.name, v_region);
  v_topic_arn constant text := format('arn:aws:sns:%s:%s:%s', v_region, p_topic.account_id, p_topic.name);
  v_policy jsonb;
  v_statements jsonb;
  v_request jsonb;
  v_applies boolean;
  v_effect text;
begin
  if p_queue.policy is null then
    return null;
  end if;
  v_policy := trunkline._json_value(p_queue.policy);
  v_statements := jsonb_path_query_array(v_policy, '$.Statement[*]');
  if v_statements = '[]' then
    return 'Deny';
  -- Most subscribed queues have just this statement, and evaluating it would cost more than the delivery.
  elsif jsonb_typeof(v_statements -> 0) = 'object' and v_statements #- '{0,Sid}' = format(
    '[{"Effect": "Allow", "Principal": {"Service": "sns.amazonaws.com"}, "Action": "sqs:SendMessage", "Resource": %s,'
    '"Condition": {"ArnEquals": {"aws:SourceArn": %s}}}]',
    to_json(v_queue_arn), to_json(v_topic_arn)
  )::jsonb then
    return 'Allow';
  end if;
  -- Condition keys are looked up in lower case, so they cannot refer to the capitalized members.
  select jsonb_build_object(
    'Resource', v_queue_arn,
    'Tags', coalesce(p_queue.home_columns -> 'tags', p_queue.tags),
    'AllowsAnyRegion', not settings.is_region_explicit,
    'AllowsVariables', v_policy @> '{"Version": "2012-10-17"}',
    'aws:sourcearn', v_topic_arn,
    'aws:sourceaccount', p_topic.account_id,
    'aws:sourceowner', p_topic.account_id,
    'aws:resourceaccount', p_queue.account_id,
    'aws:requestedregion', settings.region,
    'aws:principalservicename', 'sns.amazonaws.com',
    'aws:principalisawsservice', true,
    'aws:viaawsservice', false,
    'aws:securetransport', true,
    'aws:currenttime', statement_timestamp(),
    'aws:epochtime', floor(extract(epoch from statement_timestamp()))
  )
  into v_request
  from trunkline.settings;
  for v_index in 0 .. jsonb_array_length(v_statements) - 1 loop
    v_applies := trunkline._statement_applies(v_statements -> v_index, v_request);
    if v_applies is not false and v_statements -> v_index ->> 'Effect' is distinct from 'Allow' then
      return 'Deny';
    elsif v_applies then
      v_effect := 'Allow';
    end if;
  end loop;
  return v_effect;
end
$$;

-- Returns null if the statement cannot be evaluated, as do the functions below.
create or replace function trunkline._statement_applies(p_statement jsonb, p_request jsonb)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_principal constant jsonb := coalesce(p_statement -> 'Principal', p_statement -> 'NotPrincipal');
  v_actions constant jsonb := lower(coalesce(p_statement -> 'Action', p_statement -> 'NotAction')::text collate "C");
  v_resources constant jsonb := coalesce(p_statement -> 'Resource', p_statement -> 'NotResource', '"*"');
  v_applies boolean;
  v_operators jsonb;
  v_keys jsonb;
begin
  v_applies :=
    (v_principal @? '$ ? (@ == "*" || @.AWS == "*" || @.Service == "sns.amazonaws.com")') = (p_statement ? 'Principal')
    and trunkline._matches_policy_values('StringLike', 'sqs:sendmessage', v_actions, p_request)
      = (p_statement ? 'Action')
    and trunkline._matches_policy_values('StringLike', p_request ->> 'Resource', v_resources, p_request)
      <> (p_statement ? 'NotResource');
  if not v_applies or not p_statement ? 'Condition' then
    return v_applies;
  elsif p_statement @? 'strict $.Condition.**{0 to 1} ? (@.type() != "object")' then
    return null;
  end if;
  v_operators := jsonb_path_query_array(p_statement, '$.Condition.keyvalue()');
  for v_operator in 0 .. jsonb_array_length(v_operators) - 1 loop
    v_keys := jsonb_path_query_array(v_operators -> v_operator, '$.value.keyvalue()');
    for v_key in 0 .. jsonb_array_length(v_keys) - 1 loop
      v_applies := v_applies and trunkline._condition_holds(
        v_operators -> v_operator ->> 'key', v_keys -> v_key ->> 'key', v_keys -> v_key -> 'value', p_request
      );
    end loop;
  end loop;
  return v_applies;
end
$$;

create or replace function trunkline._condition_holds(p_operator text, p_key text, p_values jsonb, p_request jsonb)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_key constant text := lower(p_key);
  v_name constant text := replace(replace(split_part(p_operator, ':', -1), 'IfExists', ''), 'Not', '');
  v_is_negated constant boolean := p_operator like '%Not%';
  v_needs_all constant boolean := p_operator like 'ForAll%' or (v_is_negated and p_operator not like 'ForAny%');
  v_actuals text[] := array_remove(array[p_request ->> v_key], null);
  v_actual text;
  v_passes boolean[] := '{}';
begin
  if starts_with(v_key, 'aws:resourcetag/') then
    v_actuals := array(
      select tag.value from jsonb_each_text(p_request -> 'Tags') as tag where 'aws:resourcetag/' || lower(tag.key) = v_key
    );
  end if;
  if v_name = 'Null' and (v_actuals <> '{}' or p_operator = 'Null') then
    return trunkline._matches_policy_values('Bool', (v_actuals = '{}')::text, p_values, p_request);
  elsif v_actuals = '{}' then
    return v_needs_all or p_operator like '%IfExists';
  end if;
  foreach v_actual in array v_actuals loop
    v_passes := v_passes || (trunkline._matches_policy_values(v_name, v_actual, p_values, p_request) <> v_is_negated);
  end loop;
  return case when v_needs_all then true = all (v_passes) else true = any (v_passes) end;
end
$$;

-- Returns whether a value of the request matches a policy's value, or any in a list.
create or replace function trunkline._matches_policy_values(
  p_operator text,
  p_actual text,
  p_values jsonb,
  p_request jsonb
)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_values constant jsonb := '[]' || coalesce(p_values, 'null');
  v_location constant text := array_to_string((string_to_array(p_actual, ':'))[:4], ':') || ':';
  v_value text;
  v_matches boolean := false;
begin
  for v_index in 0 .. jsonb_array_length(v_values) - 1 loop
    v_value := v_values ->> v_index;
    -- Only plain variables that the request has are supported. Any other makes the value null.
    -- The opening characters are written apart, or Flyway would take them for a placeholder in a dump.
    while (p_request -> 'AllowsVariables')::boolean and strpos(v_value, '$' || '{') > 0 loop
      v_value := regexp_replace(
        v_value, '[$][{][^}]*[}]', p_request ->> lower(substring(v_value from '[$][{]([^}]*)[}]'))
      );
    end loop;
    if (p_request -> 'AllowsAnyRegion')::boolean
      and not starts_with(v_value, v_location)
      and split_part(v_value, ':', 3) = split_part(p_actual, ':', 3)
    then
      v_value := regexp_replace(v_value, '^arn:(?:aws[a-z-]*|[*]):s[qn]s:[a-z0-9*?-]+:(?=[^:]*:|[*]$)', v_location);
    end if;
    v_matches := v_matches or case
      when p_operator in ('StringEquals', 'BinaryEquals') then p_actual = v_value
      when p_operator in ('StringEqualsIgnoreCase', 'Bool') then lower(p_actual) = lower(v_value)
      when p_operator in ('StringLike', 'ArnEquals', 'ArnLike') then
        p_actual like translate(replace(replace(replace(v_value, '!', '!!'), '%', '!%'), '_', '!_'), '*?', '%_') escape '!'
        and (p_operator = 'StringLike' or v_value like '%:%:%:%:%:%' or v_value like '%*')
      when p_operator like any ('{Numeric%, Date%}') then
        case sign(trunkline._policy_number(p_operator, p_actual) - trunkline._policy_number(p_operator, v_value))
          when -1 then p_operator like '%Less%'
          when 0 then p_operator like '%Equals'
          when 1 then p_operator like '%Greater%'
        end
    end;
    exit when v_matches;
  end loop;
  return v_matches;
end
$$;

-- Parses the operand of a numeric or date operator. A date becomes seconds since the epoch.
create or replace function trunkline._policy_number(p_operator text, p_value text)
returns numeric
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set timezone = 'UTC'
as $$
begin
  if p_operator like 'Date%' and p_value ~ '^[0-9]{4}(-|$)' then
    return extract(epoch from (p_value || substr('0000-01-01', length(p_value) + 1))::timestamptz);
  end if;
  return p_value::double precision;
exception when data_exception then
  return null;
end
$$;
