-- Adds to a role's privileges on the topics that match a pattern. The caller must manage all topics of the account.
create or replace function trunkline.grant_topics(
  role_name text,
  topic_name_pattern text default '*',
  privileges text[] default '{publish}',
  account_id text default null
)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_account_id constant text := trunkline._authorize_topic('*', 'manage', account_id);
begin
  if to_regrole(quote_ident(role_name)) is null then
    raise exception 'The role % does not exist.', coalesce(role_name, 'null') using errcode = '42704';
  elsif coalesce(topic_name_pattern, '') !~ '^[A-Za-z0-9_.*-]+$' or length(topic_name_pattern) > 256 then
    perform trunkline._reject_parameter('TopicNamePattern: Must be a topic name, in which * matches any characters.');
  elsif v_account_id !~ '^[0-9]{12}$' then
    perform trunkline._reject_parameter('AccountId: Must be 12 digits.');
  elsif coalesce(cardinality(privileges), 0) = 0 or not privileges <@ '{publish,subscribe,manage,publish_indirect}' then
    perform trunkline._reject_parameter('Privileges: Must be one or more of publish, subscribe, manage and publish_indirect.');
  end if;
  perform trunkline._forget_dropped_roles();
  insert into trunkline.topic_grants (role_name, account_id, topic_name_pattern, privilege)
  select grant_topics.role_name, v_account_id, grant_topics.topic_name_pattern, unnest(privileges)
  on conflict do nothing;
  if found then
    perform trunkline._refuse_superuser_owner(role_name);
  end if;
  perform trunkline._grant_functions(role_name, array(select 'topic_' || unnest(privileges)));
end
$$;

-- Removes a role's grant for a pattern, or all of its grants in the account. Returns the number of patterns removed.
create or replace function trunkline.revoke_topics(
  role_name text,
  topic_name_pattern text default null,
  account_id text default null
)
returns bigint
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_account_id constant text := trunkline._authorize_topic('*', 'manage', account_id);
  v_revoked bigint;
begin
  with revoked as (
    delete from trunkline.topic_grants as given
    where given.role_name = revoke_topics.role_name
      and given.account_id = v_account_id
      and given.topic_name_pattern = coalesce(revoke_topics.topic_name_pattern, given.topic_name_pattern)
    returning given.topic_name_pattern
  )
  select count(distinct revoked.topic_name_pattern) into v_revoked from revoked;
  if v_revoked > 0 and to_regrole(quote_ident(role_name)) is not null then
    perform trunkline._forget_dropped_roles();
    perform trunkline._grant_functions(role_name, '{}');
  end if;
  return v_revoked;
end
$$;

-- Returns the grants in the accounts whose topics the caller may grant.
create or replace function trunkline.list_topic_grants()
returns table (role_name text, account_id text, topic_name_pattern text, privileges text[])
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  return query
  select given.role_name, given.account_id, given.topic_name_pattern, array_agg(given.privilege order by given.privilege)
  from trunkline.topic_grants as given
  where trunkline._is_topic_granted(given.account_id, '*', 'manage')
  group by 1, 2, 3
  order by 1, 2, 3;
end
$$;
