-- Returns the ARN of a queue that is given by name or, as for another account's, by ARN.
create or replace function trunkline._endpoint_arn(p_account_id text, p_queue text)
returns text
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  if trunkline._is_queue_arn(p_queue) then
    return p_queue;
  elsif p_queue is null or p_queue ~ '[:/@]' then
    perform trunkline._reject_parameter('queue_name: Must be the name or ARN of a queue.');
  end if;
  return trunkline._queue_arn(p_account_id, p_queue, (select settings.region from trunkline.settings));
end
$$;

-- Returns the id of a subscription to change, or null. Raises 42501 unless the caller made it, has authority over its
-- queue or manages its topic, so that one subscriber cannot cut off another.
create or replace function trunkline._find_subscription(p_topic trunkline.topics, p_queue text)
returns uuid
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_arn constant text := trunkline._endpoint_arn(p_topic.account_id, p_queue);
  v_authority constant text := trunkline._caller_authority();
  v_subscription trunkline.subscriptions;
begin
  select * into v_subscription
  from trunkline.subscriptions
  where topic_id = p_topic.id and queue_account_id = split_part(v_arn, ':', 5) and queue_name = split_part(v_arn, ':', 6);
  if v_subscription.authority <> v_authority
    and not trunkline._has_authority(v_authority, v_subscription.queue_account_id, v_subscription.queue_name)
  then
    perform trunkline._authorize_topic(p_topic.name, 'manage');
  end if;
  return v_subscription.id;
end
$$;

create or replace function trunkline._authorize_dead_letter_target(p_topic trunkline.topics, p_id uuid)
returns void
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline._authorize_target(p_topic, queue_account_id, dead_letter_queue_name)
  from trunkline.subscriptions
  where id = p_id and dead_letter_queue_name is not null;
end
$$;

-- Subscribes a queue, unless it is subscribed with these attributes. Returns the subscription's ARN.
create or replace function trunkline.subscribe(topic_name text, queue_name text, attributes anycompatible default null)
returns text
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_attributes constant jsonb := trunkline._require_json_object(attributes, 'Attributes');
  v_topic constant trunkline.topics := trunkline._find_topic(topic_name, 'subscribe');
  v_arn constant text := trunkline._endpoint_arn(v_topic.account_id, queue_name);
  v_id uuid;
begin
  v_id := trunkline._subscribe(
    v_topic.account_id, topic_name, v_arn, trunkline._expand_attributes(v_attributes, split_part(v_arn, ':', 5)),
    trunkline._caller_authority(), null
  );
  perform trunkline._authorize_target(v_topic, split_part(v_arn, ':', 5), split_part(v_arn, ':', 6));
  perform trunkline._authorize_dead_letter_target(v_topic, v_id) where v_attributes ? 'RedrivePolicy';
  return trunkline._topic_arn(v_topic.account_id, topic_name) || ':' || v_id;
end
$$;

-- Returns whether the queue was subscribed.
create or replace function trunkline.unsubscribe(topic_name text, queue_name text)
returns boolean
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_topic constant trunkline.topics := trunkline._find_topic(topic_name, 'subscribe');
begin
  return trunkline._unsubscribe(trunkline._find_subscription(v_topic, queue_name));
end
$$;

create or replace function trunkline.set_subscription_attributes(
  topic_name text,
  queue_name text,
  attributes anycompatible
)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_attributes constant jsonb := trunkline._require_json_object(attributes, 'Attributes');
  v_topic constant trunkline.topics := trunkline._find_topic(topic_name, 'subscribe');
  v_id constant uuid := trunkline._find_subscription(v_topic, queue_name);
  v_account_id constant text := split_part(trunkline._endpoint_arn(v_topic.account_id, queue_name), ':', 5);
begin
  perform trunkline._set_subscription_attributes(
    v_id, trunkline._expand_attributes(v_attributes, v_account_id), trunkline._caller_authority()
  );
  perform trunkline._authorize_dead_letter_target(v_topic, v_id) where v_attributes ? 'RedrivePolicy';
end
$$;

create or replace function trunkline.list_subscriptions(topic_name text)
returns table (subscription_arn text, queue_name text, attributes jsonb)
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_topic constant trunkline.topics := trunkline._find_topic(topic_name, 'any');
begin
  return query
  select described ->> 'SubscriptionArn', subscription.queue_name, described
  from trunkline.subscriptions as subscription
  cross join trunkline._describe_subscription(subscription) as described
  where subscription.topic_id = v_topic.id
  order by subscription.queue_account_id, subscription.queue_name;
end
$$;
