-- Returns whether background services may have something to do. If each asked for itself, these queries would be most
-- of what happens in an idle database. Takes no lock and writes nothing.
create or replace function trunkline._look_for_work(
  p_now timestamptz default null,
  -- Longer than the time between two calls, so that a server is ready when a schedule falls due.
  p_lookahead interval default '3 seconds',
  out is_in_use boolean,
  out has_unfinished_receives boolean,
  out has_move_tasks boolean,
  out has_preference_scans boolean,
  out has_detours boolean,
  out has_due_schedules boolean
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
begin
  is_in_use := trunkline._is_in_use(p_now);
  has_unfinished_receives := exists (select from trunkline.unfinished_receives);
  has_move_tasks := exists (select from trunkline.message_move_tasks as task where task.status = 'RUNNING');
  has_preference_scans := exists (select from trunkline.preference_scans);
  has_detours := exists (select from trunkline.queues as detour where detour.forwards_to = '');
  has_due_schedules := exists (
    select from trunkline.schedules where attempt_at <= (select coalesce(p_now, clock_timestamp()) + p_lookahead)
  );
end
$$;
