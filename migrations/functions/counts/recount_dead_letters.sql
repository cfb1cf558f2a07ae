-- The upgrade to 0.8.0 fills two tables from the stored dead letters, but a logical replica gets those rows from its
-- publisher. If it takes over from a publisher that was never upgraded, this fills them. Otherwise it only adds what later
-- upgrades leave out on a replica.
--
-- The caller must ensure that no subscription is left. Clients may already be using the database.
create or replace function trunkline._recount_dead_letters()
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
begin
  -- The migrator adds this trigger only on a subscriber.
  if not exists (
    select from pg_trigger where tgrelid = 'trunkline.schema_version'::regclass and tgname = 'ignore_replicated_changes'
  ) then
    return;
  elsif exists (select from trunkline.earlier_dead_letter_queues where account_id not like '/%') then
    perform trunkline._record_earlier_dead_letter_queues() where current_setting('transaction_read_only') = 'off';
    return;
  end if;
  -- The lock keeps deltas from being folded. Readers add them to these counts, so they are subtracted here.
  perform pg_advisory_xact_lock(hashtext('trunkline'), hashtext('advance commit horizon'));
  delete from trunkline.dead_letter_counts where true;
  with stored as (
    select queue.id, queue.account_id, queue.name, counted.source_name, counted.messages
    from (
      select queue_id from trunkline.queue_progress where moved_in > 0
      union
      select queue_id from trunkline.count_deltas where cause = 'moved' and added > 0
      union
      select target.id
      from trunkline.queues as source
      join trunkline.queues as target
        on target.account_id = source.account_id and target.name = split_part(source.dead_letter_target_arn, ':', 6)
    ) as candidate
    join trunkline.queues as queue on queue.id = candidate.queue_id
    cross join lateral (
      select split_part(message.dead_letter_source_arn, ':', 6) as source_name, count(*) as messages
      from trunkline.messages as message
      where message.queue_id = queue.id and message.dead_letter_source_arn is not null
      group by 1
    ) as counted
  ),
  recounted as (
    insert into trunkline.dead_letter_counts (queue_id, source_name, version, messages)
    select part.id, part.source_name, 0, sum(part.messages)
    from (
      select id, source_name, messages from stored
      union all
      select delta.queue_id, entry.key, -entry.value::bigint
      from trunkline.count_deltas as delta
      join trunkline.queues as queue on queue.id = delta.queue_id
      cross join lateral jsonb_each(delta.dead_letters) as entry
    ) as part
    group by part.id, part.source_name
    having sum(part.messages) <> 0
  )
  insert into trunkline.earlier_dead_letter_queues (account_id, source_name, target_name)
  select ltrim(account_id, '/'), source_name, name from stored
  union
  select ltrim(account_id, '/'), name, split_part(dead_letter_target_arn, ':', 6)
  from trunkline.queues
  where dead_letter_target_arn is not null
  -- This row matches no queue. It keeps a database without dead letters from counting at every startup.
  union
  select '', '', ''
  on conflict do nothing;
end
$$;
