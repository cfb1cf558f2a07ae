-- SQL callers may write attributes more freely than SQS allows. These functions translate them before they are checked,
-- and leave every other value as it is.

-- Returns the ARN for a JSON string that is the name of a queue.
create or replace function trunkline._expand_queue_name(p_value jsonb, p_account_id text)
returns jsonb
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select case
    when jsonb_typeof(p_value) = 'string' and p_value #>> '{}' !~ ':'
      then to_jsonb(trunkline._queue_arn(p_account_id, p_value #>> '{}', (trunkline._require_settings()).region))
    else p_value
  end
$$;

-- Returns the attributes of a queue or a subscription with ARNs in place of the queue names in their redrive policies,
-- and with fractions of seconds rounded up.
create or replace function trunkline._expand_attributes(p_attributes jsonb, p_account_id text)
returns jsonb
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_attributes jsonb := p_attributes;
  v_name text;
  v_member text;
  v_policy jsonb;
  v_expanded jsonb;
begin
  foreach v_name in array array['RedrivePolicy', 'RedriveAllowPolicy'] loop
    continue when p_attributes -> v_name is null;
    v_member := case v_name when 'RedrivePolicy' then 'deadLetterTargetArn' else 'sourceQueueArns' end;
    -- A policy is an object, or a string that contains one.
    v_policy := trunkline._json_value(p_attributes ->> v_name);
    v_expanded := case jsonb_typeof(v_policy -> v_member)
      when 'array' then (
        select jsonb_agg(trunkline._expand_queue_name(given.value, p_account_id) order by given.ordinality)
        from jsonb_array_elements(v_policy -> v_member) with ordinality as given
      )
      else trunkline._expand_queue_name(v_policy -> v_member, p_account_id)
    end;
    if v_expanded <> v_policy -> v_member then
      v_attributes := jsonb_set(v_attributes, array[v_name], jsonb_set(v_policy, array[v_member], v_expanded));
    end if;
  end loop;

  foreach v_name in array array[
    'VisibilityTimeout', 'DelaySeconds', 'MessageRetentionPeriod', 'ReceiveMessageWaitTimeSeconds',
    'KmsDataKeyReusePeriodSeconds'
  ] loop
    if jsonb_typeof(p_attributes -> v_name) = 'number' and p_attributes -> v_name >= '0' then
      v_attributes := jsonb_set(v_attributes, array[v_name], to_jsonb(ceil((p_attributes -> v_name)::numeric)));
    end if;
  end loop;
  return v_attributes;
end
$$;
