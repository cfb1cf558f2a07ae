-- Creates a topic, unless it exists with these attributes and tags. Returns whether it created one.
create or replace function trunkline.create_topic(
  topic_name text,
  attributes anycompatible default null,
  tags anycompatible default null
)
returns boolean
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  return trunkline._create_topic(
    trunkline._authorize_topic(topic_name, 'manage'),
    topic_name,
    trunkline._require_json_object(attributes, 'Attributes'),
    trunkline._require_json_object(tags, 'Tags')
  );
end
$$;

-- Deletes a topic and its subscriptions. Returns whether it existed.
create or replace function trunkline.delete_topic(topic_name text)
returns boolean
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  -- Returning false would suggest that the topic is gone.
  if topic_name is null or starts_with(topic_name, 'arn:') then
    perform trunkline._reject_parameter('topic_name: Must be the name of a topic, not null or an ARN.');
  end if;
  return trunkline._delete_topic(trunkline._authorize_topic(topic_name, 'manage'), topic_name);
end
$$;

-- Returns the names of the topics that the caller may use, in order.
create or replace function trunkline.list_topics()
returns setof text
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_account_id constant text := trunkline._account_id();
begin
  return query
  select topic.name
  from trunkline.topics as topic
  where topic.account_id = v_account_id and trunkline._is_topic_granted(v_account_id, topic.name, 'any')
  order by topic.name;
end
$$;

create or replace function trunkline.get_topic_attributes(topic_name text)
returns jsonb
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  return trunkline._describe_topic(trunkline._find_topic(topic_name, 'any'));
end
$$;

create or replace function trunkline.set_topic_attributes(topic_name text, attributes anycompatible)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline._set_topic_attributes(
    trunkline._authorize_topic(topic_name, 'manage'),
    topic_name,
    trunkline._require_json_object(attributes, 'Attributes')
  );
end
$$;

create or replace function trunkline.tag_topic(topic_name text, tags anycompatible)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline._tag_topic(
    trunkline._authorize_topic(topic_name, 'manage'), topic_name, trunkline._require_json_object(tags, 'Tags')
  );
end
$$;

create or replace function trunkline.untag_topic(topic_name text, tag_keys text[])
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline._untag_topic(trunkline._authorize_topic(topic_name, 'manage'), topic_name, tag_keys);
end
$$;

create or replace function trunkline.list_topic_tags(topic_name text)
returns jsonb
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  return (trunkline._find_topic(topic_name, 'any')).tags;
end
$$;
