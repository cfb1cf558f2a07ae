-- A redrive policy vanishes with its queue, but an erasure must still find that queue's dead letters. So the fold records
-- each queue that they arrive in. The rows are in earlier_dead_letter_queues, with a slash before the account, so that
-- counts and lists of failures do not attribute them to a new queue of the same name.

-- Returns those rows for the tallies in the deltas of a queue, which may have been purged or deleted since.
create or replace function trunkline._dead_letter_arrivals(p_queue_id bigint, p_tallies jsonb[])
returns table (account_id text, source_name text, target_name text)
language plpgsql
stable
rows 10
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
begin
  return query
  select '/' || ltrim(holder.account_id, '/'), source.name, holder.name::text
  from (
    select queue.account_id, queue.name from trunkline.queues as queue where queue.id = p_queue_id
    union all
    select former.account_id, former.queue_name from trunkline.former_queues as former where former.queue_id = p_queue_id
  ) as holder
  cross join (select distinct jsonb_object_keys(tally) from unnest(p_tallies) as tally) as source (name);
end
$$;

create or replace function trunkline._record_dead_letter_arrivals(p_queue_id bigint, p_tallies jsonb[])
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  insert into trunkline.earlier_dead_letter_queues (account_id, source_name, target_name)
  select * from trunkline._dead_letter_arrivals(p_queue_id, p_tallies)
  on conflict do nothing;
end
$$;

-- Releases before 3.1.0 recorded no arrivals. The counters name the dead letters that still wait, but not those that have
-- been archived or dead-lettered again. So this also records each known redrive policy whose target can do either.
create or replace function trunkline._record_earlier_arrivals()
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set enable_nestloop = off
as $$
begin
  with counted (account_id, source_name, target_name) as (
    select ltrim(holder.account_id, '/'), counted.source_name, holder.name
    from trunkline.dead_letter_counts as counted
    join trunkline.queues as holder on holder.id = counted.queue_id
  ),
  policies (account_id, source_name, target_name) as (
    select ltrim(account_id, '/'), name, split_part(dead_letter_target_arn, ':', 6)
    from trunkline.queues
    where dead_letter_target_arn is not null
    union all
    select account_id, queue_name, split_part(split_part(policy.value, '"', 4), ':', 6)
    from trunkline.event_log, jsonb_each_text(details #> '{changes,RedrivePolicy}') as policy
    where action in ('create_queue', 'set_queue_attributes')
  )
  insert into trunkline.earlier_dead_letter_queues (account_id, source_name, target_name)
  select '/' || account_id, source_name, target_name from counted
  union
  select '/' || account_id, source_name, target_name
  from policies
  where (account_id, target_name) in (
    select account_id, name from trunkline.queues where archive_id is not null
    union all
    select account_id, source_name from counted
    union all
    select account_id, source_name from policies
  )
  on conflict do nothing;
end
$$;
