-- Records where the dead letters of the queues that match a pattern are, if no redrive policy leads there any more,
-- because a queue has been deleted. The counters know only the last source and nothing of archives, so this reads the
-- sources in every place that may have a dead letter.
create or replace function trunkline._record_stranded_dead_letters(p_account_id text, p_pattern text)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  -- Only a queue that messages were moved into can hold dead letters. A purge or a move to another database resets that
  -- count but keeps the archive, so those queues are included too.
  v_names constant text[] := array(
    select queue.name
    from trunkline.queues as queue, trunkline._queue_totals(queue.id) as totals
    where queue.account_id = p_account_id
      and (totals.moved_in > 0 or num_nonnulls(queue.purged_at, queue.previous_home, queue.detour_id) > 0)
  );
begin
  insert into trunkline.earlier_dead_letter_queues (account_id, source_name, target_name)
  select p_account_id, source.name, (place.holder).name
  from trunkline._message_places(p_account_id, v_names) as place
  cross join lateral (
    select earlier_sources, dead_letter_source_arn
    from trunkline.messages
    where queue_id = (place.holder).id and dead_letter_source_arn is not null
      and not place.is_archive and trunkline._dead_letters_by_source((place.holder).id)::text <> '{}'
    union
    select earlier_sources, dead_letter_source_arn
    from trunkline.archive_entries
    where archive_id = (place.holder).archive_id and dead_letter_source_arn is not null and place.is_archive
  ) as stored
  cross join lateral unnest(earlier_sources || split_part(dead_letter_source_arn, ':', 6)) as source (name)
  where trunkline._matches_grant(source.name, p_pattern)
    and (place.holder).name <> all (trunkline._dead_letter_chains(p_account_id, array[source.name]))
  on conflict do nothing;
end
$$;
