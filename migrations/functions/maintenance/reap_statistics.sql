-- Removes up to p_limit samples older than trunkline.settings says. Returns how many. The last of them stays for each
-- queue that exists, because its figures hold until the next sample. So a run reads one sample of each queue.
create or replace function trunkline._reap_statistics(p_limit integer, p_now timestamptz default null)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_oldest timestamptz := coalesce(p_now, clock_timestamp())
    - (select settings.statistics_retention from trunkline.settings);
  v_removable trunkline.queue_statistics[];
  v_removed bigint;
begin
  v_removable := array(
    select old
    from trunkline.queue_statistics as old
    where old.sampled_at > '-infinity'
      and old.sampled_at < v_oldest
      and (
        exists (
          select
          from trunkline.queue_statistics as later
          where later.account_id = old.account_id
            and later.queue_name = old.queue_name
            and later.sampled_at > old.sampled_at
            and later.sampled_at <= v_oldest
        )
        or not exists (
          select
          from trunkline.queues as queue
          where queue.account_id = old.account_id and queue.name = old.queue_name
        )
      )
    order by old.sampled_at
    limit p_limit
  );
  -- In an idle database it takes no lock.
  if v_removable = '{}' or not pg_try_advisory_xact_lock(hashtext('trunkline'), hashtext('reap statistics')) then
    return 0;
  end if;

  delete from trunkline.queue_statistics as sample
  using unnest(v_removable) as old
  where sample.account_id = old.account_id
    and sample.queue_name = old.queue_name
    and sample.sampled_at = old.sampled_at;
  get diagnostics v_removed = row_count;
  return v_removed;
end
$$;
