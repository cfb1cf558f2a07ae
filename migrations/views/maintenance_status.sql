-- One row, also before the first run.
create or replace view trunkline.maintenance_status as
select
  state.last_run_at,
  case state.is_run_by_server when true then 'server' when false then 'sql' end as last_run_by,
  coalesce(state.last_run_at < clock.now - interval '5 minutes', true) as is_overdue,
  state.last_error,
  state.last_error_at
from trunkline._clock() as clock (now)
left join (select * from trunkline.maintenance_state order by version desc limit 1) as state on true;

comment on view trunkline.maintenance_status is 'When maintenance last ran in this database. Always one row.';
comment on column trunkline.maintenance_status.last_run_at is 'When maintenance last ran. Null if it never has.';
comment on column trunkline.maintenance_status.last_run_by is
  'Either server (a server or the Fastify plugin) or sql (the library or an SQL call).';
comment on column trunkline.maintenance_status.is_overdue is 'Whether maintenance has not run in the last five minutes.';
comment on column trunkline.maintenance_status.last_error is
  'The most recent failure of a task that the library or an SQL call ran. Servers log theirs.';
comment on column trunkline.maintenance_status.last_error_at is 'When that failure happened.';
