-- Returns the queues that can hold a queue's failures: its dead-letter queue, if it has one, and those that it had before.
create or replace function trunkline._dead_letter_holders(p_account_id text, p_source_name text, p_target_arn text)
returns setof trunkline.queues
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
begin
  return query
  select holder.*
  from (
    select split_part(p_target_arn, ':', 6)
    union all
    select earlier.target_name
    from trunkline.earlier_dead_letter_queues as earlier
    where earlier.account_id = p_account_id and earlier.source_name = p_source_name
      and earlier.target_name is distinct from split_part(p_target_arn, ':', 6)
  ) as target (name)
  cross join lateral (
    select * from trunkline.queues as queue where queue.account_id = p_account_id and queue.name = target.name limit 1
  ) as holder;
end
$$;
