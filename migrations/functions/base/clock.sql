-- Returns the current time for the views. Calling the volatile clock_timestamp() would keep the planner from inlining a
-- reader's CTE, which would then read every queue. A view calls this once, in FROM, if its columns must agree.
--
-- PUBLIC may execute it, because several views require no privilege but SELECT.
create or replace function trunkline._clock()
returns timestamptz
language plpgsql
stable
parallel safe
cost 1
set search_path = pg_catalog, pg_temp
as $$
begin
  return clock_timestamp();
end
$$;

-- Citus cannot plan an update or delete of a reference table that reads these views, unless they are volatile. A
-- statement that fails is worse than a CTE that is not inlined.
do $$
begin
  if to_regclass('pg_catalog.pg_dist_node') is not null then
    alter function trunkline._clock() volatile;
  end if;
end
$$;
