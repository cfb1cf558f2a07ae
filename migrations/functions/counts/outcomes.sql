-- Adds p_change to p_outcomes, or subtracts it if p_sign is -1. Null counts as zeros. Inlined.
create or replace function trunkline._add_outcomes(
  p_outcomes trunkline.outcomes,
  p_change trunkline.outcomes,
  p_sign integer default 1
)
returns trunkline.outcomes
language sql
immutable
parallel safe
return row(
  coalesce((p_outcomes).sent, 0) + p_sign * coalesce((p_change).sent, 0),
  coalesce((p_outcomes).deleted, 0) + p_sign * coalesce((p_change).deleted, 0),
  coalesce((p_outcomes).failed, 0) + p_sign * coalesce((p_change).failed, 0),
  coalesce((p_outcomes).dead_lettered, 0) + p_sign * coalesce((p_change).dead_lettered, 0),
  coalesce((p_outcomes).expired, 0) + p_sign * coalesce((p_change).expired, 0),
  coalesce((p_outcomes).discarded, 0) + p_sign * coalesce((p_change).discarded, 0)
)::trunkline.outcomes;

-- Returns the outcomes of a count delta. Inlined.
create or replace function trunkline._delta_outcomes(p_added bigint, p_removed bigint, p_cause text, p_failed integer)
returns table (sent bigint, deleted bigint, failed bigint, dead_lettered bigint, expired bigint, discarded bigint)
language sql
immutable
parallel safe
begin atomic
  select
    case when p_cause is null then p_added else 0 end,
    case when p_cause is null then p_removed else 0 end,
    coalesce(p_failed, 0)::bigint,
    case when p_cause = 'dead_lettered' then p_removed else 0 end,
    case when p_cause = 'expired' then p_removed else 0 end,
    case when p_cause = 'discarded' then p_removed else 0 end;
end;

-- Returns a queue's outcomes since its last purge, given its row in queue_progress (null: never used). Exact for the
-- snapshot of the statement. Inlined.
create or replace function trunkline._outcome_totals(p_queue_id bigint, p_progress trunkline.queue_progress)
returns setof trunkline.outcomes
language sql
stable
begin atomic
  select
    coalesce((p_progress).outcomes.sent, 0) + coalesce(sum(counted.sent), 0)::bigint,
    coalesce((p_progress).outcomes.deleted, 0) + coalesce(sum(counted.deleted), 0)::bigint,
    coalesce((p_progress).outcomes.failed, 0) + coalesce(sum(counted.failed), 0)::bigint,
    coalesce((p_progress).outcomes.dead_lettered, 0) + coalesce(sum(counted.dead_lettered), 0)::bigint,
    coalesce((p_progress).outcomes.expired, 0) + coalesce(sum(counted.expired), 0)::bigint,
    coalesce((p_progress).outcomes.discarded, 0) + coalesce(sum(counted.discarded), 0)::bigint
  from trunkline.count_deltas as delta
  cross join lateral trunkline._delta_outcomes(delta.added, delta.removed, delta.cause, delta.failed) as counted
  -- A range, which only the primary key can serve.
  where (delta.queue_id, delta.id) > (p_queue_id, coalesce((p_progress).folded_through, 0))
    and delta.queue_id <= p_queue_id
    and delta.precedes_outcomes is null;
end;

-- Returns the totals in the latest sample of a queue id. The later ids of a name are higher. Forwarding can move an id
-- to the same account with a prefix.
create or replace function trunkline._sampled_outcome_totals(p_account_id text, p_queue_name text, p_queue_id bigint)
returns trunkline.outcomes
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return (
    select latest.outcome_totals
    from unnest(array['', '/', '//']) as prefix
    cross join lateral (
      select sample.queue_id, sample.sampled_at, sample.outcome_totals
      from trunkline.queue_statistics as sample
      where sample.account_id = prefix || ltrim(p_account_id, '/')
        and sample.queue_name = p_queue_name
        and sample.queue_id between 1 and p_queue_id
      order by sample.sampled_at desc
      limit 1
    ) as latest
    where latest.queue_id = p_queue_id
    order by latest.sampled_at desc
    limit 1
  );
end
$$;

-- Returns a queue's totals, and the part of them that no sample has. p_sample is the latest sample of its name. Inlined.
create or replace function trunkline._unsampled_outcomes(
  p_queue trunkline.queues,
  p_progress trunkline.queue_progress,
  p_sample trunkline.queue_statistics
)
returns table (totals trunkline.outcomes, outcomes trunkline.outcomes)
language sql
stable
begin atomic
  select known.totals, trunkline._add_outcomes(known.totals, known.sampled, -1)
  from (
    select
      total::trunkline.outcomes as totals,
      case
        when (p_sample).queue_id = (p_queue).id and (p_queue).forwards_to is null then (p_sample).outcome_totals
        else trunkline._sampled_outcome_totals((p_queue).account_id, (p_queue).name, (p_queue).id)
      end as sampled
    from trunkline._outcome_totals((p_queue).id, p_progress) as total
    -- This keeps the planner from repeating these expressions for each field.
    offset 0
  ) as known
  offset 0;
end;
