-- Keeps a validated message until the commit.
create or replace function trunkline._stage_message(
  p_is_for_topic boolean,
  p_account_id text,
  p_name text,
  p_body text,
  p_attributes jsonb,
  p_group_id text,
  p_deduplication_id text,
  p_trace_header text,
  p_delay_seconds bigint default null,
  p_subject text default null,
  p_structure text default null
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_noted constant text := current_setting('trunkline.staged', true);
begin
  -- PostgreSQL does not let a subscription defer a trigger, so a message that its triggers send is stored at once.
  if current_setting('session_replication_role') = 'replica' then
    if exists (select from pg_stat_get_subscription(null) where pid = pg_backend_pid()) then
      set constraints trunkline.store_at_commit immediate;
    end if;
  end if;
  insert into trunkline.staged_messages (
    is_for_topic, account_id, name, delay_seconds, group_id, deduplication_id, trace_header, subject, structure,
    attributes, body
  )
  values (
    p_is_for_topic, p_account_id, p_name, p_delay_seconds, p_group_id, p_deduplication_id, p_trace_header, p_subject,
    p_structure, p_attributes, p_body
  );
  -- The trigger's condition changes the setting, and runs only if the trigger will fire. A query of pg_trigger could
  -- miss a change that was made after the transaction's snapshot.
  if current_setting('trunkline.staged', true) is not distinct from v_noted then
    raise exception 'The message cannot be sent at the commit, because the trigger store_at_commit is disabled.'
      using errcode = 'object_not_in_prerequisite_state',
        hint = 'An administrator can enable it: alter table trunkline.staged_messages enable always trigger store_at_commit;';
  end if;
end
$$;

-- Adds a row to the front of the list of staged rows, which keeps the last 400 or so. Returns true.
create or replace function trunkline._note_staged_row(p_tid tid)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  return set_config(
    'trunkline.staged',
    left(concat(',"', p_tid, '"', current_setting('trunkline.staged', true)), trunkline._max_staged_list_length()),
    true
  ) is not null;
end
$$;

create or replace function trunkline._max_staged_list_length()
returns integer
language sql
immutable
return 4000;

-- Returns that list under serializable, if it is complete, and otherwise null. Reading the index there would conflict
-- with every other transaction that stages a message, whereas a transaction's own rows, read by TID, conflict with none.
create or replace function trunkline._staged_tids()
returns tid[]
language sql
stable
return case
  when current_setting('transaction_isolation') = 'serializable'
    and length(current_setting('trunkline.staged', true)) < trunkline._max_staged_list_length()
  then ('{' || substr(current_setting('trunkline.staged', true), 2) || '}')::tid[]
end;

-- The stand-ins for other nodes of a cluster have destination IDs beyond this bound: those for earlier nodes below every
-- topic, and those for later nodes above every queue. Inlined.
create or replace function trunkline._max_local_destination()
returns bigint
language sql
immutable
return 1::bigint << 61;

create or replace function trunkline._node_destination(p_node integer)
returns bigint
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return p_node + trunkline._max_local_destination() * case when p_node < trunkline._this_node() then -2 else 2 end;
end
$$;

-- Returns the transaction's staged rows from p_first_id on, or else those of p_tids. The destination of a topic has a
-- negative ID, and one that has been deleted has none. Inlined into the calling statement.
create or replace function trunkline._staged_messages(p_first_id bigint, p_tids tid[])
returns table (tid tid, destination_id bigint, call_id bigint, size_bytes integer, group_id text, deduplication_id text)
language sql
stable
begin atomic
  select
    staged.ctid,
    case
      when staged.account_id = '' then trunkline._node_destination(staged.name::integer)
      when staged.is_for_topic then (select id from trunkline.topics where account_id = staged.account_id and name = staged.name)
      else (select id from trunkline.queues where account_id = staged.account_id and name = staged.name)
    end,
    coalesce(staged.published_id, staged.id),
    octet_length(staged.body) + coalesce(pg_column_size(staged.attributes), 0),
    staged.group_id,
    staged.deduplication_id
  from (
    select ctid, id, published_id, is_for_topic, account_id, name, group_id, deduplication_id, attributes, body
    from trunkline.staged_messages
    where p_tids is null and transaction_id = pg_current_xact_id() and id >= p_first_id
    union all
    select ctid, id, published_id, is_for_topic, account_id, name, group_id, deduplication_id, attributes, body
    from trunkline.staged_messages
    where ctid = any (p_tids)
  ) as staged;
end;

-- Returns the deduplication ID under which a staged message is stored. A FIFO message needs one, so a message that must
-- never count as a duplicate gets a random one. Inlined.
create or replace function trunkline._staged_deduplication_id(p_is_fifo boolean, p_deduplication_id text)
returns text
language sql
return coalesce(p_deduplication_id, case when p_is_fifo then gen_random_uuid()::text end);
