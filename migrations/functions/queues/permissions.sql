-- Returns a policy with other statements. Its other members keep their order and their texts, which jsonb would not.
create or replace function trunkline._replace_policy_statements(p_policy text, p_statements json[])
returns text
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
begin
  return (
    select
      '{'
      || string_agg(
        to_json(member.name) || ':' || case member.name
          when 'Statement' then '[' || array_to_string(p_statements, ',') || ']'
          else member.value::text
        end,
        ',' order by member.ordinality
      )
      || '}'
    from json_each(p_policy::json) with ordinality as member (name, value, ordinality)
  );
end
$$;

-- Returns the statement of a policy that allows these accounts these actions on a queue.
--
-- Raises TQ013 when the label or the actions are missing, TQ002 for more than seven actions, and TQ012 for a label of
-- another form, an account that is none, and an action that others cannot be allowed.
create or replace function trunkline._permission_statement(
  p_label text,
  p_account_ids text[],
  p_actions text[],
  p_queue_arn text
)
returns json
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_account_ids constant text[] := array(select coalesce(given.id, '') from unnest(p_account_ids) as given (id));
  v_actions constant text[] := array(select coalesce(given.name, '') from unnest(p_actions) as given (name));
  v_wrong text;
begin
  if coalesce(p_label, '') = '' then
    raise exception 'The request must contain the parameter Label.' using errcode = 'TQ013';
  elsif p_label !~ '^[A-Za-z0-9_-]{1,80}$' then
    raise exception 'Value % for parameter Label is invalid. Reason: Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length',
      left(p_label, 100)
      using errcode = 'TQ012';
  elsif v_actions = '{}' then
    raise exception 'The request must contain the parameter Actions.' using errcode = 'TQ013';
  elsif cardinality(v_actions) > 7 then
    raise exception '% Actions were found, maximum allowed is 7.', cardinality(v_actions) using errcode = 'TQ002';
  elsif v_account_ids = '{}' then
    raise exception 'Value [] for parameter PrincipalId is invalid. Reason: Unable to verify.' using errcode = 'TQ012';
  end if;

  select given.name into v_wrong
  from unnest(v_actions) as given (name)
  where given.name <> all (array_append(trunkline._sqs_actions(true), '*'))
  limit 1;
  if found then
    raise exception 'Value SQS:% for parameter ActionName is invalid. Reason: %',
      left(v_wrong, 100),
      case
        when v_wrong = any (trunkline._sqs_actions()) then 'Only the queue owner is allowed to invoke this action.'
        else 'Please refer to the appropriate WSDL for a list of valid actions.'
      end
      using errcode = 'TQ012';
  end if;
  select given.id into v_wrong from unnest(v_account_ids) as given (id) where given.id !~ '^[0-9]{12}$' limit 1;
  if found then
    raise exception 'Value [%] for parameter PrincipalId is invalid. Reason: Unable to verify principal.', left(v_wrong, 100)
      using errcode = 'TQ012';
  end if;

  return format(
    '{"Sid":%s,"Effect":"Allow","Principal":{"AWS":%s},"Action":%s,"Resource":%s}',
    to_json(p_label),
    trunkline._one_or_list(array(select format('arn:aws:iam::%s:root', id) from unnest(v_account_ids) as given (id))),
    trunkline._one_or_list(array(select 'SQS:' || name from unnest(v_actions) as given (name))),
    to_json(p_queue_arn)
  );
end
$$;

-- Returns a single text as it is, and several as a list, as policies have them.
create or replace function trunkline._one_or_list(p_texts text[])
returns json
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
begin
  return case cardinality(p_texts) when 1 then to_json(p_texts[1]) else to_json(p_texts) end;
end
$$;

-- Adds a permission to the policy of a queue, as a statement whose Sid is the label. Adding the same once more does
-- nothing. Raises TQ001 when the queue is gone, TQ002 when the policy would be too large, TQ012 when another statement
-- has the label, and what _permission_statement raises.
create or replace function trunkline._add_permission(
  p_queue_id bigint,
  p_region text,
  p_label text,
  p_account_ids text[],
  p_actions text[],
  p_now timestamptz default null
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._require_locked_queue(p_queue_id);
  v_arn constant text := trunkline._queue_arn(v_queue.account_id, v_queue.name, p_region);
  v_new constant json := trunkline._permission_statement(p_label, p_account_ids, p_actions, v_arn);
  v_policy constant text := coalesce(
    v_queue.policy,
    format('{"Version":"2008-10-17","Id":%s,"Statement":[]}', to_json(v_arn || '/SQSDefaultPolicy'))
  );
  v_statements json[] := array(select trunkline._policy_statements(v_policy));
  v_known jsonb;
begin
  select statement into v_known from unnest(v_statements) as statement where statement ->> 'Sid' = p_label limit 1;
  if v_known = v_new::jsonb then
    return;
  elsif found then
    raise exception 'Value % for parameter Label is invalid. Reason: Already exists.', p_label using errcode = 'TQ012';
  end if;

  v_statements := v_statements || v_new;
  if cardinality(v_statements) > 20 then
    raise exception '% Statements were found, maximum allowed is 20.', cardinality(v_statements) using errcode = 'TQ002';
  end if;
  perform trunkline._set_queue_columns(
    p_queue_id,
    trunkline._parse_policy(trunkline._replace_policy_statements(v_policy, v_statements)),
    coalesce(p_now, clock_timestamp())
  );
  perform trunkline._record_event(
    v_queue.account_id, v_queue.name, 'add_permission', jsonb_build_object('label', p_label)
  );
end
$$;

-- Removes the statements with this label from the policy of a queue, and with its last statement the policy. Raises
-- TQ001 when the queue is gone, TQ012 when no statement has the label, and TQ013 when it is missing.
create or replace function trunkline._remove_permission(
  p_queue_id bigint,
  p_label text,
  p_now timestamptz default null
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._require_locked_queue(p_queue_id);
  v_all json[];
  v_kept json[];
begin
  if coalesce(p_label, '') = '' then
    raise exception 'The request must contain the parameter Label.' using errcode = 'TQ013';
  end if;
  v_all := case when v_queue.policy is not null then array(select trunkline._policy_statements(v_queue.policy)) end;
  v_kept := array(
    select given.statement
    from unnest(v_all) with ordinality as given (statement, ordinality)
    where (given.statement ->> 'Sid') is distinct from p_label
    order by given.ordinality
  );
  if v_all is null or cardinality(v_kept) = cardinality(v_all) then
    raise exception 'Value % for parameter Label is invalid. Reason: can''t find label%.',
      left(p_label, 100), case when v_all is not null then ' on existing policy' else '' end
      using errcode = 'TQ012';
  end if;
  perform trunkline._set_queue_columns(
    p_queue_id,
    jsonb_build_object(
      'policy',
      case when cardinality(v_kept) > 0 then trunkline._replace_policy_statements(v_queue.policy, v_kept) end
    ),
    coalesce(p_now, clock_timestamp())
  );
  perform trunkline._record_event(
    v_queue.account_id, v_queue.name, 'remove_permission', jsonb_build_object('label', p_label)
  );
end
$$;
