-- Raises TQ102 unless a string is a valid topic policy.
create or replace function trunkline._check_topic_policy(p_policy text)
returns void
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  -- Receive is obsolete, but still appears in many policies.
  v_actions constant text[] := '{
    AddPermission, ConfirmSubscription, DeleteTopic, GetDataProtectionPolicy, GetTopicAttributes,
    ListSubscriptionsByTopic, ListTagsForResource, Publish, PutDataProtectionPolicy, Receive, RemovePermission,
    SetTopicAttributes, Subscribe
  }';
begin
  if octet_length(p_policy) > 30720 then
    raise exception 'Invalid parameter: Policy Reason: The limit is 30720 bytes.' using errcode = 'TQ102';
  end if;
  if exists (
    select
    from jsonb_path_query(trunkline._json_value(p_policy), '$.Statement[*]') as statement
    cross join unnest(trunkline._texts(coalesce(statement -> 'Action', statement -> 'NotAction'))) as action
    where case
      when action ~* '^sns:[a-z*?]+$'
        then not exists (select from unnest(v_actions) as known where 'sns:' || known ilike translate(action, '*?', '%_'))
      else action <> '*'
    end
  ) then
    raise exception 'Invalid parameter: Policy statement action out of service scope!' using errcode = 'TQ102';
  end if;
  -- Apart from the actions, the grammar is that of a queue's policy. The lookahead spares keys such as sns:Protocol.
  perform trunkline._check_policy(regexp_replace(p_policy, '"sns:[a-z*?]+"(?![[:space:]]*:)', '"sqs:*"', 'gi'), false);
exception when sqlstate 'TQ011' or sqlstate 'TQ012' then
  raise exception 'Invalid parameter: Policy Error: %', sqlerrm using errcode = 'TQ102';
end
$$;
