-- Returns the time before which the history has a row per hour instead of per minute.
create or replace function trunkline._merge_statistics_before(p_now timestamptz)
returns timestamptz
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return date_trunc('hour', p_now - (select statistics_retention from trunkline.settings), 'UTC');
end
$$;

create or replace function trunkline._history_retention()
returns interval
language sql
immutable
return interval '90 days';

-- Merges samples that are older than trunkline.settings says into hourly rows, and removes what the history no longer
-- needs. Handles about p_limit rows, and returns how many. In an idle database it takes no lock.
create or replace function trunkline._reap_statistics(p_limit integer, p_now timestamptz default null)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_merge_before constant timestamptz := trunkline._merge_statistics_before(v_now);
  v_count bigint := 0;
  v_hours integer := 0;
  v_old record;
  v_merged bigint;
begin
  for v_old in
    select old.account_id, old.queue_name, old.sampled_at
    from trunkline.queue_statistics as old
    where old.sampled_at > '-infinity' and old.sampled_at < v_merge_before and old.is_merged is null
    order by old.sampled_at
    limit p_limit
  loop
    if not pg_try_advisory_xact_lock(hashtext('trunkline'), hashtext('reap statistics')) then
      return 0;
    end if;
    v_merged := trunkline._merge_samples(v_old.account_id, v_old.queue_name, v_old.sampled_at);
    v_count := v_count + v_merged;
    v_hours := v_hours + sign(v_merged);
    -- An hour costs about as much as ten samples.
    if v_count + 10 * v_hours >= p_limit then
      return v_count;
    end if;
  end loop;
  return v_count + trunkline._trim_statistics(p_limit, v_merge_before, v_now);
end
$$;

-- Merges a sample with the others of its queue and hour, unless that has been done. Returns the number of samples. The
-- last of them stays, because the next sample counts from it.
create or replace function trunkline._merge_samples(p_account_id text, p_queue_name text, p_sampled_at timestamptz)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_start constant timestamptz := date_trunc('hour', p_sampled_at, 'UTC');
  v_hour trunkline.hourly_statistics;
  v_row record;
  v_count bigint := 0;
begin
  perform
  from trunkline.queue_statistics as sample
  where sample.account_id = p_account_id
    and sample.queue_name = p_queue_name
    and sample.sampled_at = p_sampled_at
    and sample.is_merged is null;
  if not found then
    return 0;
  end if;

  -- The view has the differences between samples, and also an hourly row that these samples have to join.
  for v_row in
    select history.*, row(sent, deleted, failed, dead_lettered, expired, discarded)::trunkline.outcomes as outcomes
    from trunkline.queue_history as history
    where history.account_id = p_account_id
      and history.queue_name = p_queue_name
      and history.sampled_at >= v_start
      and history.sampled_at < v_start + interval '1 hour'
    order by history.sampled_at
  loop
    v_count := v_count + 1;
    v_hour := row(
      p_account_id,
      p_queue_name,
      v_row.sampled_at,
      v_row.visible,
      v_row.in_flight,
      v_row.delayed,
      coalesce(v_hour.added + v_row.added, v_hour.added, v_row.added),
      coalesce(v_hour.removed + v_row.removed, v_hour.removed, v_row.removed),
      case
        when v_count = 1 then v_row.elapsed
        else coalesce(v_hour.elapsed, '0') + (v_row.sampled_at - v_hour.sampled_at)
      end,
      case when v_row.sent is null then v_hour.outcomes else trunkline._add_outcomes(v_hour.outcomes, v_row.outcomes) end,
      coalesce(v_hour.timed_out + v_row.timed_out, v_hour.timed_out, v_row.timed_out),
      greatest(v_hour.peak_visible, v_row.visible),
      null
    );
  end loop;
  select sample.oldest_due_age into v_hour.oldest_due_age
  from trunkline.queue_statistics as sample
  where sample.account_id = p_account_id and sample.queue_name = p_queue_name and sample.sampled_at = v_hour.sampled_at;

  with replaced as (
    delete from trunkline.hourly_statistics as hour
    where hour.account_id = p_account_id
      and hour.queue_name = p_queue_name
      and hour.sampled_at between v_start and v_hour.sampled_at
    returning hour.peak_visible
  )
  select greatest(v_hour.peak_visible, max(replaced.peak_visible)) into v_hour.peak_visible from replaced;
  insert into trunkline.hourly_statistics select (v_hour).*;
  delete from trunkline.queue_statistics as sample
  where sample.account_id = p_account_id and sample.queue_name = p_queue_name and sample.sampled_at < v_hour.sampled_at;
  update trunkline.queue_statistics as sample
  set is_merged = true
  where sample.account_id = p_account_id and sample.queue_name = p_queue_name and sample.sampled_at = v_hour.sampled_at;
  return v_count;
end
$$;

-- Removes up to p_limit each of hourly rows after 90 days, the merged samples of deleted queues, and former queues whose
-- outcomes are complete. Returns how many rows it removed.
create or replace function trunkline._trim_statistics(p_limit integer, p_merged_before timestamptz, p_now timestamptz)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_hours constant tid[] := array(
    select hour.ctid
    from trunkline.hourly_statistics as hour
    where hour.sampled_at > '-infinity' and hour.sampled_at < p_now - trunkline._history_retention()
    order by hour.sampled_at
    limit p_limit
  );
  v_samples constant tid[] := array(
    select old.ctid
    from trunkline.queue_statistics as old
    where old.sampled_at > '-infinity'
      and old.sampled_at < p_merged_before
      and old.is_merged
      and (select true from trunkline.queues as queue where queue.id = old.queue_id) is null
      and (
        select true from trunkline.former_queues as former where former.queue_id = old.queue_id and former.needs_sample
      ) is null
    order by old.sampled_at
    limit p_limit
  );
  -- The hour allows for a transaction whose snapshot shows the former id, and that has not written yet.
  v_former_ids constant bigint[] := array(
    select former.queue_id
    from trunkline.former_queues as former
    where not former.needs_sample
      and former.ended_at + interval '1 hour' < (
        select horizon.horizon_at from trunkline.commit_horizon as horizon order by horizon.version desc limit 1
      )
      and (select true from trunkline.count_deltas as delta where delta.queue_id = former.queue_id limit 1) is null
    order by former.queue_id
    limit p_limit
  );
  v_count constant bigint := cardinality(v_hours) + cardinality(v_samples) + cardinality(v_former_ids);
begin
  if v_count = 0 or not pg_try_advisory_xact_lock(hashtext('trunkline'), hashtext('reap statistics')) then
    return 0;
  end if;
  delete from trunkline.hourly_statistics as hour where hour.ctid = any (v_hours);
  delete from trunkline.queue_statistics as sample where sample.ctid = any (v_samples) and sample.is_merged;
  if v_former_ids <> '{}' then
    perform pg_advisory_xact_lock(hashtext('trunkline'), hashtext('advance commit horizon'));
    delete from trunkline.former_queues as former where former.queue_id = any (v_former_ids) and not former.needs_sample;
  end if;
  return v_count;
end
$$;
