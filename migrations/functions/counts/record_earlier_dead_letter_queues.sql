-- Keeps the table earlier_dead_letter_queues, which leads to a queue's dead letters when no redrive policy does.

-- Records the dead-letter queue of a queue that is giving it up, or is being deleted.
create or replace function trunkline._remember_dead_letter_queue(p_queue trunkline.queues)
returns void
language sql
set search_path = pg_catalog, pg_temp
as $$
  insert into trunkline.earlier_dead_letter_queues (account_id, source_name, target_name)
  select ltrim((p_queue).account_id, '/'), (p_queue).name, split_part((p_queue).dead_letter_target_arn, ':', 6)
  where (p_queue).dead_letter_target_arn is not null
  on conflict do nothing;
$$;

-- Returns whether a dead-letter queue may still lead to dead letters of a source. Its counters cannot rule that out if it
-- has an archive, dead-letter queues of its own, or messages in another database.
create or replace function trunkline._may_lead_to_dead_letters(p_account_id text, p_source_name text, p_target_name text)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
begin
  return exists (
    select
    from trunkline.queues
    where account_id = p_account_id and name = p_target_name
      and case
        when num_nonnulls(archive_id, dead_letter_target_arn, forwards_to, moves_from, detour_id) > 0 then true
        else trunkline._dead_letters_from(id, p_source_name) > 0
      end
  ) or exists (
    select from trunkline.earlier_dead_letter_queues where account_id = p_account_id and source_name = p_target_name
  );
end
$$;

-- Forgets the dead-letter queues in which deleted queues have left nothing, so that short-lived queues do not fill the
-- table. While a queue has a tombstone, an open transaction may still be dead-lettering its messages.
create or replace function trunkline._forget_dead_letter_queues()
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_nestloop = off
as $$
begin
  delete from trunkline.earlier_dead_letter_queues
  where (account_id, source_name, target_name) in (
    select *
    from (
      select account_id, source_name, target_name
      from trunkline.earlier_dead_letter_queues as earlier
      -- _recount_dead_letters needs its row without a name.
      where source_name <> ''
        and not exists (select from trunkline.queues where account_id = earlier.account_id and name = source_name)
        and not exists (select from trunkline.queue_tombstones where account_id = earlier.account_id and name = source_name)
      offset 0
    ) as orphan
    where not trunkline._may_lead_to_dead_letters(account_id, source_name, target_name)
  );
end
$$;

-- Releases before 2.0.0 did not record the dead-letter queue that a queue gave up, nor those before 3.1.0 that of a
-- deleted queue. This finds those that hold its dead letters by their counters. Archives have no such counters, so it
-- also reads the redrive policies in the events.
create or replace function trunkline._record_earlier_dead_letter_queues()
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  -- A deleted dead-letter queue leads somewhere only after an earlier pass has recorded its own.
  loop
    insert into trunkline.earlier_dead_letter_queues (account_id, source_name, target_name)
    select *
    from (
      select ltrim(holder.account_id, '/'), counted.source_name, holder.name
      from (
        select queue_id, source_name from trunkline.dead_letter_counts
        union
        select queue_id, jsonb_object_keys(dead_letters) from trunkline.count_deltas where dead_letters is not null
      ) as counted
      join trunkline.queues as holder on holder.id = counted.queue_id
      union
      select account_id, queue_name, substring(policy.value from ':([^:"]+)","maxReceiveCount"')
      from trunkline.event_log, jsonb_each_text(details #> '{changes,RedrivePolicy}') as policy
      where action in ('create_queue', 'set_queue_attributes')
      except
      select account_id, name, split_part(dead_letter_target_arn, ':', 6) from trunkline.queues
      offset 0
    ) as earlier (account_id, source_name, target_name)
    where trunkline._may_lead_to_dead_letters(account_id, source_name, target_name)
    on conflict do nothing;
    exit when not found;
  end loop;
end
$$;
