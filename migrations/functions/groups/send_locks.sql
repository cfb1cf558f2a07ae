-- Returns how many send locks a transaction takes one by one. The shared lock table is small.
create or replace function trunkline._max_send_locks()
returns integer
language sql
immutable
parallel safe
return 128;

-- Returns the first key of the advisory locks that stand for all message groups of a queue. The second key is a hash of
-- the queue's id.
create or replace function trunkline._send_lock_space()
returns integer
language sql
immutable
parallel safe
return hashtext('trunkline send locks');

-- Returns the keys of the single groups that the transaction has locked and of these, or null when they are more than
-- it may lock.
--
-- The keys are in a setting. A session that changes it can only take more locks, which pg_advisory_xact_lock lets
-- anybody do.
create or replace function trunkline._send_locks_with(p_keys bigint[])
returns bigint[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_taken constant bigint[] := nullif(current_setting('trunkline.send_locks', true), '')::bigint[];
  v_all bigint[] := p_keys;
begin
  if v_taken is not null then
    v_all := v_taken || array(select given.key from unnest(p_keys) as given (key) where given.key <> all (v_taken));
  end if;
  return case when cardinality(v_all) <= trunkline._max_send_locks() then v_all end;
end
$$;

-- Takes the send locks of message groups until the transaction ends. Only the holder may add messages to a group, so
-- that sequence numbers are in the order of commits, and only the holder may remove the group's row in message_groups.
-- Returns the groups whose lock another transaction has; without p_is_autocommit it waits for them and returns none.
--
-- The shared lock table is small, by default about 6 400 entries for the whole server. So a transaction takes the locks
-- of at most 128 groups one by one, and with them a shared lock of the queue. A transaction that needs more takes the
-- exclusive lock of the queue instead.
--
-- Each call takes its locks in the same order. With several calls each, two transactions can deadlock, and PostgreSQL
-- ends one of them with 40P01. Beyond 128 groups they can deadlock without a common group, because each wants the
-- exclusive lock of the queue of which both have the shared lock.
create or replace function trunkline._take_send_locks(
  p_queue_id bigint,
  p_group_ids text[],
  p_is_autocommit boolean
)
returns text[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_space constant integer := trunkline._send_lock_space();
  v_queue_key constant integer := hashint8(p_queue_id);
  v_group_ids text[];
  v_keys bigint[];
  v_all_keys bigint[];
begin
  if p_is_autocommit and cardinality(p_group_ids) <= trunkline._max_send_locks() then
    -- The transaction has taken no others and waits for none. So nothing is to be noted or sorted.
    if not pg_try_advisory_xact_lock_shared(v_space, v_queue_key) then
      return p_group_ids;
    end if;
    return array(
      select given.group_id
      from (select unnest(p_group_ids) as group_id) as given
      where not pg_try_advisory_xact_lock(hashtextextended(given.group_id, p_queue_id))
    );
  end if;
  select
    coalesce(array_agg(wanted.group_id order by wanted.key), '{}'),
    coalesce(array_agg(wanted.key order by wanted.key), '{}')
  into v_group_ids, v_keys
  from (
    select distinct given.group_id, hashtextextended(given.group_id, p_queue_id) as key
    from unnest(p_group_ids) as given (group_id)
  ) as wanted;

  v_all_keys := trunkline._send_locks_with(v_keys);
  if v_all_keys is null then
    if not p_is_autocommit then
      perform pg_advisory_xact_lock(v_space, v_queue_key);
    elsif not pg_try_advisory_xact_lock(v_space, v_queue_key) then
      return v_group_ids;
    end if;
    return '{}';
  end if;

  perform set_config('trunkline.send_locks', v_all_keys::text, true);
  if not p_is_autocommit then
    perform pg_advisory_xact_lock_shared(v_space, v_queue_key);
    perform pg_advisory_xact_lock(wanted.key) from unnest(v_keys) as wanted (key);
    return '{}';
  elsif not pg_try_advisory_xact_lock_shared(v_space, v_queue_key) then
    return v_group_ids;
  end if;
  return array(
    select wanted.group_id
    from unnest(v_group_ids, v_keys) as wanted (group_id, key)
    where not pg_try_advisory_xact_lock(wanted.key)
  );
end
$$;

-- Takes the send lock of a message group until the transaction ends, if nobody has it and the transaction may take one
-- more. Returns whether it did.
create or replace function trunkline._try_send_lock(p_queue_id bigint, p_group_id text)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_key constant bigint := hashtextextended(p_group_id, p_queue_id);
  v_all_keys constant bigint[] := trunkline._send_locks_with(array[v_key]);
begin
  if v_all_keys is null
    or not pg_try_advisory_xact_lock_shared(trunkline._send_lock_space(), hashint8(p_queue_id))
    or not pg_try_advisory_xact_lock(v_key)
  then
    return false;
  end if;
  perform set_config('trunkline.send_locks', v_all_keys::text, true);
  return true;
end
$$;

-- Takes what is needed to add messages to a group until the transaction ends: its send lock, and its row if the group
-- is confirmed empty, because a send has to change it then. Returns false where others have it, and does not wait.
create or replace function trunkline._try_to_add_to_group(p_queue_id bigint, p_group_id text)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_tid tid;
  v_is_confirmed_empty boolean;
begin
  if not trunkline._try_send_lock(p_queue_id, p_group_id) then
    return false;
  end if;
  select known.ctid, known.is_confirmed_empty
  into v_tid, v_is_confirmed_empty
  from trunkline.message_groups as known
  where known.queue_id = p_queue_id and known.group_id = p_group_id
  order by known.changed_at desc
  limit 1;
  if v_is_confirmed_empty then
    perform
    from trunkline.message_groups as known
    where known.ctid = v_tid and known.queue_id + 0 = p_queue_id
    for update skip locked;
    return found;
  end if;
  return true;
end
$$;
