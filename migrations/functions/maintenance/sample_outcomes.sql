-- A sample stores the difference between a queue's outcome totals and those of its previous sample. A purge or deletion
-- ends those totals, so what was left of them goes into the next sample of the same name.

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
