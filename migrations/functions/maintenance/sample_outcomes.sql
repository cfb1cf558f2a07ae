-- A sample stores the difference between a queue's outcome totals and those of its previous sample. A purge or deletion
-- ends those totals, so what was left of them goes into the next sample of the same name.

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

-- Returns the former queues that need a sample, as they will be after it, each with the outcomes that no sample has.
create or replace function trunkline._former_outcomes()
returns table (changed trunkline.former_queues, outcomes trunkline.outcomes)
language plpgsql
stable
rows 10
set search_path = pg_catalog, pg_temp
as $$
declare
  v_sampled trunkline.outcomes;
begin
  for changed in select * from trunkline.former_queues as former where former.needs_sample loop
    v_sampled := coalesce(
      changed.sampled, trunkline._sampled_outcome_totals(changed.account_id, changed.queue_name, changed.queue_id)
    );
    changed.sampled := (
      select trunkline._add_outcomes(changed.folded, total)
      from trunkline._outcome_totals(
        changed.queue_id, (select progress from trunkline._latest_progress(changed.queue_id))
      ) as total
    );
    outcomes := trunkline._add_outcomes(changed.sampled, v_sampled, -1);
    return next;
  end loop;
end
$$;
