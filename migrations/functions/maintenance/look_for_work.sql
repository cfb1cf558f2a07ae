-- Returns whether background services may have something to do. If each asked for itself, these queries would be most
-- of what happens in an idle database. Takes no lock and writes nothing.
create or replace function trunkline._look_for_work(
  p_now timestamptz default null,
  out is_in_use boolean,
  out has_unfinished_receives boolean,
  out has_move_tasks boolean,
  out has_preference_scans boolean,
  out has_detours boolean
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  is_in_use := trunkline._is_in_use(p_now);
  has_unfinished_receives := exists (select from trunkline.unfinished_receives);
  has_move_tasks := exists (select from trunkline.message_move_tasks as task where task.status = 'RUNNING');
  has_preference_scans := exists (select from trunkline.preference_scans);
  has_detours := exists (select from trunkline.queues as detour where detour.forwards_to = '');
end
$$;
