-- Removes up to p_limit rows of a purged or deleted queue. Returns how many it removed. A tombstone is removed when
-- nothing is left of its queue and the longest cooldown for its name is over.
--
-- Each call continues behind the row that was removed last, because under an old snapshot the index entries of removed
-- rows stay. What others had locked is left for the next pass, which begins at the first row.
--
-- A transaction that looked the queue up before may still commit messages under the old id. When their count delta is
-- folded, _fold_count_deltas writes the tombstone again.
create or replace function trunkline._reap_queue_tombstones(p_limit integer, p_now timestamptz default null)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  -- Each table with the column that follows queue_id in its key, its type and its smallest value.
  v_tables constant text[] := array[
    array['messages', 'id', 'bigint', '0'],
    array['deduplications', 'deduplication_id', 'text', ''],
    array['receive_attempts', 'attempt_id', 'text', ''],
    array['message_groups', 'group_id', 'text', ''],
    array['message_group_names', 'group_id', 'text', ''],
    array['message_keys', 'message_key', 'text', ''],
    array['passed_groups', 'level', 'integer', '0'],
    array['transfers', 'version', 'bigint', '0']
  ];
  v_table text[];
  v_tombstone trunkline.queue_tombstones;
  v_removed bigint;
  v_through text;
  v_outcomes trunkline.outcomes;
  v_now timestamptz := coalesce(p_now, clock_timestamp());
begin
  if not exists (select from trunkline.queue_tombstones)
    or not pg_try_advisory_xact_lock(hashtext('trunkline'), hashtext('reap queue tombstones'))
  then
    return 0;
  end if;

  for v_tombstone in
    select * from trunkline.queue_tombstones as tombstone where not tombstone.is_reaped order by tombstone.added_at
  loop
    foreach v_table slice 1 in array v_tables loop
      -- From the present table on, and from its last key on, since a key may have a third part.
      continue when v_tombstone.reaped_table <> v_table[1];
      execute format(
        'with removable as (
          select row_found.ctid as tid, row_found.%2$I as key
          from trunkline.%1$I as row_found
          where row_found.queue_id = $1 and row_found.%2$I >= $3::%3$s
          order by row_found.queue_id, row_found.%2$I
          limit $2
          for update skip locked
        ),
        removed as (
          delete from trunkline.%1$I as gone
          where gone.queue_id + 0 = $1 and gone.ctid = any (array(select removable.tid from removable))
        )
        select count(*), max(removable.key)::text from removable',
        v_table[1], v_table[2], v_table[3]
      )
      into v_removed, v_through
      using v_tombstone.queue_id, p_limit, coalesce(v_tombstone.reaped_through, v_table[4]);
      if v_removed > 0 then
        update trunkline.queue_tombstones as tombstone
        set reaped_table = v_table[1], reaped_through = v_through
        where tombstone.queue_id = v_tombstone.queue_id;
        return v_removed;
      end if;
      v_tombstone.reaped_table := null;
      v_tombstone.reaped_through := null;
    end loop;

    if exists (select from trunkline.messages as message where message.queue_id = v_tombstone.queue_id)
      or exists (select from trunkline.deduplications as known where known.queue_id = v_tombstone.queue_id)
      or exists (select from trunkline.receive_attempts as attempt where attempt.queue_id = v_tombstone.queue_id)
      or exists (select from trunkline.message_keys as known where known.queue_id = v_tombstone.queue_id)
      or exists (select from trunkline.message_groups as known where known.queue_id = v_tombstone.queue_id)
      or exists (select from trunkline.message_group_names as known where known.queue_id = v_tombstone.queue_id)
    then
      update trunkline.queue_tombstones as tombstone
      set reaped_table = null, reaped_through = null
      where tombstone.queue_id = v_tombstone.queue_id;
    -- A fold that began before the purge may still be adding to these counts.
    elsif pg_try_advisory_xact_lock(hashtext('trunkline'), hashtext('advance commit horizon')) then
      delete from trunkline.dead_letter_counts as counted where counted.queue_id = v_tombstone.queue_id;
      delete from trunkline.queue_progress as progress
      where progress.queue_id = v_tombstone.queue_id
      returning (progress.outcomes).* into v_outcomes;
      update trunkline.former_queues as former
      set folded = trunkline._add_outcomes(former.folded, v_outcomes)
      where former.queue_id = v_tombstone.queue_id;
      update trunkline.queue_tombstones as tombstone
      set is_reaped = true, reaped_table = null, reaped_through = null
      where tombstone.queue_id = v_tombstone.queue_id;
    end if;
  end loop;

  delete from trunkline.queue_tombstones as tombstone
  where tombstone.is_reaped and tombstone.added_at < v_now - interval '60 seconds';
  return 0;
end
$$;
