-- A queue consents to a topic through its policy, or through the authority of whoever subscribed it:
--
--   owner      the schema owner
--   role:NAME  a database role, for as long as it may send to or manage queues of that name
--   open       an HTTP client of a server without access keys, which may do everything
--   policy     any other HTTP client, which has no authority of its own
--
-- Every delivery checks again, so consent ends as soon as a policy or a grant changes.

create or replace function trunkline._has_authority(p_authority text, p_account_id text, p_queue_name text)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_role constant name := substr(p_authority, length('role:') + 1);
begin
  if not starts_with(p_authority, 'role:') then
    return p_authority in ('owner', 'open');
  elsif to_regrole(quote_ident(v_role)) is null then
    return false;
  end if;
  return exists (
    select
    from trunkline._grants_of(v_role) as given
    where given.account_id = p_account_id
      and (given.may_send or given.may_manage)
      and trunkline._matches_grant(p_queue_name, given.queue_name_pattern)
  );
end
$$;

-- Returns the authority to keep when a queue is named again, so that a repeated request can repair a subscription but
-- never weakens it.
create or replace function trunkline._stronger_authority(p_old text, p_new text, p_account_id text, p_queue_name text)
returns text
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return case
    when p_new = 'owner' then p_new
    when trunkline._has_authority(p_old, p_account_id, p_queue_name) then p_old
    when trunkline._has_authority(p_new, p_account_id, p_queue_name) then p_new
    else p_old
  end;
end
$$;

-- p_has_keys is null outside a server, which alone knows about the root key and keys in another database.
create or replace function trunkline._has_consent(
  p_queue trunkline.queues,
  p_topic trunkline.topics,
  p_authority text,
  p_has_keys boolean
)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  -- Without keys, policies do not apply to HTTP clients.
  if p_authority in ('open', 'policy') and not p_has_keys
    or p_authority = 'open' and p_has_keys is null and not exists (select from trunkline.access_keys)
  then
    return true;
  end if;
  return coalesce(
    case when p_queue.policy is not null then trunkline._queue_policy_effect(p_queue, p_topic) = 'Allow' end,
    trunkline._has_authority(p_authority, p_queue.account_id, p_queue.name)
  );
end
$$;

-- Returns why a queue takes no messages from a topic, or null if it does. Inlined, so the usual case costs no call.
create or replace function trunkline._queue_refusal(
  p_queue trunkline.queues,
  p_topic trunkline.topics,
  p_authority text,
  p_has_keys boolean
)
returns text
language sql
stable
return case
  when (p_queue).id is null then 'queue_missing'
  when p_authority = 'owner' and (p_queue).policy is null then null
  when trunkline._has_consent(p_queue, p_topic, p_authority, p_has_keys) is not true then 'access_denied'
end;

create or replace function trunkline._report_subscription_status(p_id uuid)
returns text
language sql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
  select coalesce(trunkline._queue_refusal(queue, topic, subscription.authority, null), 'active')
  from trunkline.subscriptions as subscription
  join trunkline.topics as topic on topic.id = subscription.topic_id
  left join trunkline.queues as queue
    on queue.account_id = subscription.queue_account_id and queue.name = subscription.queue_name
  where subscription.id = p_id
$$;
