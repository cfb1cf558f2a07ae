-- Corrects the stored next run of schedules whose meaning has changed. Before 0.7.0, */1 in a day field did not mean *,
-- and the spelling of the minute and hour decided what happened when the clocks changed.
--
-- Rows are only written if they change, so this can run any number of times. A failing schedule keeps its run, and an
-- invalid one reports its error when it is due.
create or replace function trunkline._correct_cron_runs(p_now timestamptz default null)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_group record;
  v_next timestamptz;
begin
  for v_group in
    select
      cron, time_zone, due_at, array_agg(ctid) as tids,
      -- A run that is already due stays due if it still matches. No run is repeated if the clock was set back.
      greatest(
        least(due_at - interval '1 microsecond', coalesce(p_now, now())),
        max(last_due_at) filter (where last_due_at < due_at)
      ) as after
    from trunkline.schedules
    where cron is not null
      and failing_since is null
      and (cron ~ '[*]/0*1(?![0-9])' or time_zone <> 'UTC' and cron ~ $r$^\s*(?:\S*[,/-]|\S+\s+\S*/)$r$)
    group by cron, time_zone, due_at
  loop
    begin
      v_next := trunkline._next_cron_time(trunkline._parse_cron(v_group.cron), v_group.time_zone, v_group.after);
    exception when sqlstate 'TQ012' or invalid_parameter_value then
      continue;
    end;
    continue when v_next is null or v_next = v_group.due_at;
    -- changed_at stays, because it is part of the key by which a logical replica finds the row.
    update trunkline.schedules
    set due_at = v_next, attempt_at = case when paused_at is null then v_next end
    where ctid = any (v_group.tids);
  end loop;
end
$$;

-- Files are installed in alphabetical order, so those in functions/cron are current by now.
select trunkline._correct_cron_runs();
