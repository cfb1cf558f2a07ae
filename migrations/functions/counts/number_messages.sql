-- Returns the ids of new messages of these groups, in order. The caller holds the send locks. are_in_use is true for a
-- group whose row is in use, false for an emptied one, and null for one that is absent or confirmed empty.
--
-- After a copy by logical replication, the sequence is behind the stored ids until maintenance runs. A message with
-- such an id would come before its group's head, where no receive looks. The statement draws its ids after taking its
-- snapshot, so it cannot see a higher one for any other reason. Under serializable, looking for one would conflict with
-- every other sender of the queue, so _is_sequence_behind answers instead.
create or replace function trunkline._number_messages(
  p_queue_id bigint,
  p_group_ids text[],
  out ids bigint[],
  out are_in_use boolean[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_is_serializable constant boolean := current_setting('transaction_isolation') = 'serializable';
  v_last_head_id bigint;
  v_has_later_message boolean;
begin
  select
    numbered.*,
    not v_is_serializable and exists (
      select from trunkline.messages as message where message.queue_id = p_queue_id and message.id >= numbered.ids[1]
    )
  into ids, are_in_use, v_last_head_id, v_has_later_message
  from (
    -- The arrays are in the order given, because no aggregate sorts.
    select array_agg(drawn.id) as ids, array_agg(latest.is_in_use), max(latest.head_id)
    from (select nextval('trunkline.messages_id_seq') as id, unnest(p_group_ids) as group_id) as drawn
    left join lateral (
      select known.head_id, case when not known.is_confirmed_empty then known.emptied_at is null end as is_in_use
      from trunkline.message_groups as known
      where known.queue_id = p_queue_id and known.group_id = drawn.group_id
      order by known.changed_at desc
      limit 1
    ) as latest on true
  ) as numbered;
  if v_is_serializable then
    v_has_later_message := trunkline._is_sequence_behind(ids[1]);
  end if;

  if v_has_later_message or v_last_head_id >= ids[1] then
    -- Another sender that has caught up keeps this lock until its commit, and may need our send locks before then. So
    -- the wait ends after a second, and leaves the other sequences to that sender or to maintenance.
    for v_attempt in 1..100 loop
      if pg_try_advisory_xact_lock(hashtext('trunkline'), hashtext('advance commit horizon')) then
        perform trunkline._catch_up_sequences();
        exit;
      end if;
      perform pg_sleep(0.01);
    end loop;
    ids := trunkline._draw_ids_after(
      cardinality(ids),
      greatest(v_last_head_id, (select max(id) from trunkline.messages where queue_id = p_queue_id))
    );
  elsif current_setting('transaction_isolation') in ('repeatable read', 'serializable') then
    perform trunkline._note_unseen_ids(ids[1]);
  end if;
end
$$;

-- Returns whether any queue has a message from p_id on, an id that was just drawn. It reads messages only if the sequence
-- has not been checked in this database, or has been set back since. Only one transaction reads them, and so none fails.
create or replace function trunkline._is_sequence_behind(p_id bigint)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_is_behind boolean := false;
begin
  if not trunkline._is_sequence_checked() then
    begin
      perform pg_advisory_xact_lock(hashtext('trunkline'), hashtext('check message ids'));
      if not trunkline._is_sequence_checked() then
        v_is_behind := exists (
          select
          from trunkline.queues as queue
          cross join lateral (select from trunkline.messages where queue_id = queue.id and id >= p_id limit 1) as later
        );
        perform setval('trunkline.checked_message_id', p_id) where not v_is_behind;
      end if;
      raise exception 'The rollback releases the lock, and does not undo setval.';
    exception when raise_exception then
      return v_is_behind;
    end;
  end if;
  perform setval('trunkline.checked_message_id', p_id);
  return false;
end
$$;

-- The mark is read first, so a concurrent sender cannot make it seem to be ahead of the sequence. Inlined.
create or replace function trunkline._is_sequence_checked()
returns boolean
language sql
return (
  pg_sequence_last_value('trunkline.checked_message_id') <= pg_sequence_last_value('trunkline.messages_id_seq')
) is true;
