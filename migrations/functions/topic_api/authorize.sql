-- Returns whether the caller has a privilege, or 'any', on topics of this name. 'manage' includes 'subscribe'.
create or replace function trunkline._is_topic_granted(p_account_id text, p_name text, p_privilege text)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_role constant name := trunkline._caller();
  v_held text[];
begin
  if pg_has_role(v_role, current_user, 'usage') then
    return true;
  end if;
  v_held := array(
    select privilege
    from trunkline._topic_grants()
    where account_id = p_account_id
      and trunkline._matches_grant(p_name, topic_name_pattern)
      and trunkline._holds_grant(v_role, role_name)
  );
  if v_held && (case p_privilege
    when 'any' then '{publish,subscribe,manage}'
    when 'subscribe' then '{subscribe,manage}'
    else array[p_privilege]
  end) then
    return true;
  end if;
  -- A caller that cannot execute the publish functions has come through another role's security definer function.
  return p_privilege = 'publish' and v_held && '{publish_indirect}' and not exists (
    select
    from pg_proc
    where pronamespace = 'trunkline'::regnamespace
      and proname in ('publish', 'publish_at_commit', 'publish_batch')
      and has_function_privilege(v_role, oid, 'execute')
  );
end
$$;

-- Returns the account, by default the caller's. Raises 42501 without the privilege, whether or not the topic exists.
create or replace function trunkline._authorize_topic(p_name text, p_privilege text, p_account_id text default null)
returns text
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_account_id constant text := coalesce(p_account_id, trunkline._account_id());
begin
  if not trunkline._is_topic_granted(v_account_id, coalesce(p_name, ''), p_privilege) then
    raise exception 'The role % may not % the topic % of account %.',
      trunkline._caller(),
      case p_privilege when 'any' then 'see' when 'manage' then 'manage' else p_privilege || ' to' end,
      left(p_name, 256),
      v_account_id
      using errcode = '42501', hint = 'An administrator can allow it with trunkline.grant_topics.';
  end if;
  return v_account_id;
end
$$;

-- Returns the caller's topic of this name. Raises 42501 or TQ101.
create or replace function trunkline._find_topic(p_name text, p_privilege text)
returns trunkline.topics
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return trunkline._require_topic(trunkline._authorize_topic(p_name, p_privilege), p_name);
end
$$;

-- See topics/consent.sql.
create or replace function trunkline._caller_authority()
returns text
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_role constant name := trunkline._caller();
begin
  return case when pg_has_role(v_role, current_user, 'usage') then 'owner' else 'role:' || v_role end;
end
$$;

-- Raises 42501 unless the queue consents to the caller's subscription. Raises TQ001 if it is missing, because a
-- misspelled name would make every publish fail.
create or replace function trunkline._authorize_target(p_topic trunkline.topics, p_account_id text, p_queue_name text)
returns void
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue trunkline.queues;
begin
  select * into v_queue from trunkline.queues where account_id = p_account_id and name = p_queue_name;
  v_queue.account_id := p_account_id;
  v_queue.name := p_queue_name;
  if not trunkline._has_consent(v_queue, p_topic, trunkline._caller_authority(), null) then
    raise exception 'The role % may not direct the topic % to the queue % of account %.',
      trunkline._caller(), p_topic.name, p_queue_name, p_account_id
      using errcode = '42501',
        hint = 'That needs send or manage on the queue, or an Allow in its policy. A Deny overrides both.';
  elsif v_queue.id is not null then
    return;
  end if;
  perform trunkline._refuse_other_node(p_account_id, p_queue_name, 'TQ001');
  if not exists (
    select from trunkline.queue_reservations where account_id = p_account_id and name = p_queue_name and not is_ending
  ) then
    raise exception 'The queue % does not exist.', p_queue_name
      using errcode = 'TQ001', hint = 'If it is in another database, run `trunkline queues forward` first.';
  end if;
end
$$;
