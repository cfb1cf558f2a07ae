-- Locks the rows of groups, and returns them. Their IDs must be distinct, and sorted by the database's collation. It
-- waits for other transactions; with p_is_autocommit it leaves out what they have locked. Every statement that may
-- change the head of a group locks the row of the group first and messages second.
create or replace function trunkline._lock_groups(p_queue_id bigint, p_group_ids text[], p_is_autocommit boolean)
returns trunkline.locked_group[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  -- `skip locked` cannot depend on an argument.
  if p_is_autocommit then
    return array(
      select row(locked.group_id, locked.head_id, locked.tid)::trunkline.locked_group
      from unnest(p_group_ids) as wanted (group_id)
      cross join lateral (
        select known.group_id, known.head_id, known.ctid as tid
        from trunkline.message_groups as known
        where known.queue_id = p_queue_id and known.group_id = wanted.group_id
        order by known.changed_at desc
        limit 1
        for update skip locked
      ) as locked
    );
  end if;
  return array(
    select row(locked.group_id, locked.head_id, locked.tid)::trunkline.locked_group
    from unnest(p_group_ids) as wanted (group_id)
    cross join lateral (
      select known.group_id, known.head_id, known.ctid as tid
      from trunkline.message_groups as known
      where known.queue_id = p_queue_id and known.group_id = wanted.group_id
      order by known.changed_at desc
      limit 1
      for update
    ) as locked
  );
end
$$;

-- Locks the rows of the groups of messages, like _lock_groups.
create or replace function trunkline._lock_group_rows(
  p_queue_id bigint,
  p_ids bigint[],
  p_is_autocommit boolean
)
returns trunkline.locked_group[]
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
begin
  -- If the table seemed empty (_fold_count_deltas), the caller would go on without the locks.
  lock table only trunkline.messages in access share mode;
  return trunkline._lock_groups(
    p_queue_id,
    array(
      select distinct message.group_id
      from trunkline._find_messages(p_queue_id, p_ids) as message
      where message.id is not null
      order by message.group_id
    ),
    p_is_autocommit
  );
end
$$;
