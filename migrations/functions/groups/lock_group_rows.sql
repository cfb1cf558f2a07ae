-- Locks the rows of the groups of messages, and returns them. It waits for other transactions, in the order of group
-- ids; with p_is_autocommit it leaves out what they have locked. Every statement that may change the head of a group
-- locks the row of the group first and messages second.
--
-- `skip locked` cannot depend on an argument, so there are two branches, of which one returns nothing. The same is in
-- _delete_messages and _change_visibility.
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
  return array(
    select row(locked.group_id, locked.head_id, locked.tid)::trunkline.locked_group
    from (
      select distinct message.group_id
      from trunkline._find_messages(p_queue_id, p_ids) as message
      where message.id is not null
      order by message.group_id
    ) as wanted
    cross join lateral (
      select skipping.*
      from (
        select known.group_id, known.head_id, known.ctid as tid
        from trunkline.message_groups as known
        where p_is_autocommit and known.queue_id = p_queue_id and known.group_id = wanted.group_id
        order by known.changed_at desc
        limit 1
        for update skip locked
      ) as skipping
      union all
      select waiting.*
      from (
        select known.group_id, known.head_id, known.ctid as tid
        from trunkline.message_groups as known
        where not p_is_autocommit and known.queue_id = p_queue_id and known.group_id = wanted.group_id
        order by known.changed_at desc
        limit 1
        for update
      ) as waiting
    ) as locked
  );
end
$$;
