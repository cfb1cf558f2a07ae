-- Returns whether a role may send to a queue, or publish to a topic. Unlike _is_granted, it works without the role's
-- session. p_is_indirect also admits send_indirect and publish_indirect.
create or replace function trunkline._may_send_as(
  p_role name,
  p_is_indirect boolean,
  p_account_id text,
  p_queue_name text,
  p_topic_name text
)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  if to_regrole(quote_ident(p_role)) is null then
    return false;
  elsif pg_has_role(p_role, (select nspowner from pg_namespace where nspname = 'trunkline'), 'usage') then
    return true;
  elsif p_queue_name is not null then
    return exists (
      select
      from trunkline._grants_of(p_role) as given
      where given.account_id = p_account_id
        and given.may_send
        and trunkline._matches_grant(p_queue_name, given.queue_name_pattern)
    ) or p_is_indirect and trunkline._has_indirect_grant(p_role, p_account_id, p_queue_name);
  end if;
  return exists (
    select
    from trunkline._topic_grants() as given
    where given.account_id = p_account_id
      and (given.privilege = 'publish' or p_is_indirect and given.privilege = 'publish_indirect')
      and trunkline._matches_grant(p_topic_name, given.topic_name_pattern)
      and trunkline._holds_grant(p_role, given.role_name)
  );
end
$$;

create or replace function trunkline._send_denial(p_role text, p_account_id text, p_queue_name text, p_topic_name text)
returns text
language sql
immutable
return 'The role ' || p_role || ' may not '
  || coalesce('send to the queue ' || left(p_queue_name, 256), 'publish to the topic ' || left(p_topic_name, 256))
  || ' of account ' || p_account_id || '.';

-- Raises 42501 unless the caller may send to a schedule's target. Returns whether that takes an indirect privilege.
create or replace function trunkline._authorize_schedule_target(p_schedule trunkline.schedules)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_role constant name := trunkline._caller();
begin
  if trunkline._may_send_as(v_role, false, p_schedule.account_id, p_schedule.queue_name, p_schedule.topic_name) then
    return false;
  elsif trunkline._may_send_as(v_role, true, p_schedule.account_id, p_schedule.queue_name, p_schedule.topic_name)
    and trunkline._is_indirect_caller(v_role, trunkline._function_names('schedule'))
  then
    return true;
  end if;
  raise exception using
    errcode = '42501',
    message = trunkline._send_denial(v_role, p_schedule.account_id, p_schedule.queue_name, p_schedule.topic_name),
    hint = 'An administrator can allow it with trunkline.grant_queues or trunkline.grant_topics.';
end
$$;

-- Returns whether the caller could read and rewrite any schedule without these functions, as the schema's owner and the
-- role of a mounted console can.
create or replace function trunkline._is_schedule_administrator()
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_role constant name := trunkline._caller();
begin
  return pg_has_role(v_role, current_user, 'usage')
    or has_table_privilege(v_role, 'trunkline.schedules', 'update')
      and has_table_privilege(v_role, 'trunkline.schedules', 'select');
end
$$;

-- Returns whether the caller has the privileges of a schedule's owner. Mere membership is not enough, because a member
-- may be allowed neither to inherit from the role nor to set it.
create or replace function trunkline._is_schedule_creator(p_created_by text)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return trunkline._is_schedule_administrator()
    or coalesce(pg_has_role(trunkline._caller(), to_regrole(quote_ident(p_created_by)), 'usage'), false);
end
$$;

-- Returns whether the caller may read a schedule's message.
create or replace function trunkline._may_read_schedule(p_created_by text, p_account_id text, p_queue_name text)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return trunkline._is_schedule_creator(p_created_by)
    or trunkline._is_granted(p_account_id, coalesce(p_queue_name, '*'), 'peek');
end
$$;

-- Returns an accepted schedule with this owner, or unchanged for null. The caller must have the owner's privileges, and
-- the owner must be allowed to send, so the choice gives neither of them anything new.
create or replace function trunkline._with_schedule_owner(p_schedule trunkline.schedules, p_owner text)
returns trunkline.schedules
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  if p_owner is null then
    return p_schedule;
  elsif not exists (select from pg_roles where rolname::text = p_owner) then
    raise exception 'The role % does not exist, so it cannot own a schedule.', left(p_owner, 256) using errcode = 'TQ012';
  elsif not trunkline._is_schedule_creator(p_owner) then
    raise exception 'The role % cannot give a schedule to %, because it does not inherit the privileges of that role.',
      trunkline._caller(), p_owner
      using errcode = '42501';
  elsif not trunkline._may_send_as(
    p_owner::name, p_schedule.is_indirect, p_schedule.account_id, p_schedule.queue_name, p_schedule.topic_name
  ) then
    raise exception using
      errcode = '42501',
      message = trunkline._send_denial(p_owner, p_schedule.account_id, p_schedule.queue_name, p_schedule.topic_name),
      hint = 'A schedule sends with the privileges of its owner.';
  end if;
  p_schedule.created_by := nullif(p_owner, current_user::text);
  return p_schedule;
end
$$;

-- Returns whether the caller may see and change a schedule: as its owner, or as a role that could remove its messages
-- anyway. A topic's messages can be in any queue.
create or replace function trunkline._may_change_schedule(
  p_created_by text,
  p_account_id text,
  p_queue_name text,
  p_topic_name text
)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return trunkline._is_schedule_creator(p_created_by)
    or trunkline._is_granted(p_account_id, coalesce(p_queue_name, '*'), 'receive')
    or case
      when p_queue_name is null then trunkline._is_topic_granted(p_account_id, p_topic_name, 'manage')
      else trunkline._is_granted(p_account_id, p_queue_name, 'manage')
    end;
end
$$;

-- Locks and returns the schedule of this name. Raises 42501 if the caller may not change it. If there is none, it
-- raises TQ016, or returns nulls with p_is_optional.
create or replace function trunkline._lock_schedule(p_name text, p_is_optional boolean default false)
returns trunkline.schedules
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_account_id constant text := trunkline._account_id();
  v_schedule trunkline.schedules;
begin
  if p_name is null then
    raise exception 'The request must contain the parameter ScheduleName.' using errcode = 'TQ013';
  end if;
  select * into v_schedule
  from trunkline.schedules
  where account_id = v_account_id and name = p_name
  order by changed_at desc
  limit 1
  for update;
  if not found and not p_is_optional then
    raise exception 'The schedule % does not exist.', left(p_name, 256) using errcode = 'TQ016';
  elsif found and not trunkline._may_change_schedule(
    v_schedule.created_by, v_account_id, v_schedule.queue_name, v_schedule.topic_name
  ) then
    raise exception 'The role % may not change the schedule %, which belongs to another role.', trunkline._caller(), p_name
      using errcode = '42501', hint = 'That requires receive or manage on its queue, or manage on its topic.';
  end if;
  return v_schedule;
end
$$;
