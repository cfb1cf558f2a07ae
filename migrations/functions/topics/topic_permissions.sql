-- Adds a statement that allows accounts to perform actions on a topic. Raises TQ101 or TQ102.
create or replace function trunkline._add_topic_permission(
  p_account_id text,
  p_name text,
  p_label text,
  p_account_ids text[],
  p_actions text[]
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_topic constant trunkline.topics := trunkline._lock_topic(p_account_id, p_name);
  v_policy text := trunkline._topic_policy(v_topic);
  v_statements constant json[] := array(select trunkline._policy_statements(v_policy));
begin
  if p_label = '' then
    raise exception 'Invalid parameter: Label' using errcode = 'TQ102';
  elsif exists (select from unnest(v_statements) as statement where statement ->> 'Sid' = p_label) then
    raise exception 'Invalid parameter: Statement already exists' using errcode = 'TQ102';
  end if;
  v_policy := trunkline._replace_policy_statements(v_policy, v_statements || format(
    '{"Sid":%s,"Effect":"Allow","Principal":{"AWS":%s},"Action":%s,"Resource":%s}',
    to_json(p_label),
    trunkline._one_or_list(array(select format('arn:aws:iam::%s:root', id) from unnest(p_account_ids) as id)),
    trunkline._one_or_list(array(select 'SNS:' || action from unnest(p_actions) as action)),
    trunkline._describe_topic(v_topic) -> 'TopicArn'
  )::json);
  -- This validates the accounts and actions.
  perform trunkline._set_topic_attributes(p_account_id, p_name, jsonb_build_object('Policy', v_policy));
end
$$;

-- Removes the statements with a label, if any. Removing the last one restores the default policy. Raises TQ101.
create or replace function trunkline._remove_topic_permission(p_account_id text, p_name text, p_label text)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_topic constant trunkline.topics := trunkline._lock_topic(p_account_id, p_name);
  v_policy constant text := trunkline._topic_policy(v_topic);
  v_kept constant json[] := array(
    select statement
    from trunkline._policy_statements(v_policy) as statement
    where statement ->> 'Sid' is distinct from p_label
  );
begin
  perform trunkline._set_topic_attributes(p_account_id, p_name, jsonb_build_object(
    'Policy', case when cardinality(v_kept) > 0 then trunkline._replace_policy_statements(v_policy, v_kept) end
  ));
end
$$;
