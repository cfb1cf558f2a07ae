-- Takes every lock of the 0.2.0 upgrade at once. Callers lock these relations in different orders, so waiting for one
-- while holding another could deadlock them. This waits only for the table that was busy last, while holding nothing.
do $$
declare
  v_awaited regclass := 'trunkline.queues';
  v_relation regclass;
  v_is_table boolean;
  v_deadline constant timestamptz := clock_timestamp() + interval '2 seconds';
begin
  loop
    v_relation := null;
    begin
      execute format('lock table %s in access exclusive mode', v_awaited);
      for v_relation, v_is_table in
        select oid, relkind = 'r'
        from pg_class
        where relnamespace = 'trunkline'::regnamespace
          and relname in (
            'queues', 'settings', 'queue_grants', 'transfers', 'queue_moves',
            -- The views and the tables that they read.
            'queue_backlog', 'queue_history', 'message_group_backlog', 'in_flight_messages',
            'queue_statistics', 'message_groups', 'noisy_groups', 'message_move_tasks', 'message_move_progress'
          )
        order by relkind
      loop
        execute format('lock table %s in access exclusive mode nowait', v_relation);
      end loop;
      return;
    exception when lock_not_available then
      if v_relation is null or clock_timestamp() > v_deadline then
        raise;
      end if;
      -- Locking a view also locks its tables, one after another, so a view is never waited for.
      v_awaited := case when v_is_table then v_relation else v_awaited end;
    end;
    perform pg_sleep(random() * 0.01);
  end loop;
end
$$;

-- Whether an operator chose the region. If not, an ARN with any region can name a queue.
alter table trunkline.settings add column is_region_explicit boolean;
update trunkline.settings set is_region_explicit = region <> 'us-east-1';
alter table trunkline.settings alter column is_region_explicit set default false;
alter table trunkline.settings alter column is_region_explicit set not null;

-- Whether trunkline_app is the deprecated built-in role. It was none in 0.1.0, and never a login role, so in those
-- cases a role of that name is the user's own and must not gain privileges.
alter table trunkline.settings add column has_app_role boolean;
update trunkline.settings
set has_app_role = not exists (select from trunkline.installed_files where name = 'functions/access/grant_functions')
  and not exists (select from pg_catalog.pg_roles where rolname = 'trunkline_app' and rolcanlogin);
alter table trunkline.settings alter column has_app_role set default false;
alter table trunkline.settings alter column has_app_role set not null;

-- The role may send only from within another role's security definer function.
alter table trunkline.queue_grants add column may_send_indirect boolean;
update trunkline.queue_grants set may_send_indirect = false;
alter table trunkline.queue_grants alter column may_send_indirect set default false;
alter table trunkline.queue_grants alter column may_send_indirect set not null;

-- Roles that have received their privileges, so that any they lack were revoked on purpose. The OID tells a role from
-- a later one of the same name.
create table trunkline.initialized_roles (
  role_name text primary key,
  role_id oid not null
);

insert into trunkline.initialized_roles (role_name, role_id)
select role.rolname, role.oid
from pg_catalog.pg_roles as role
where exists (select from trunkline.installed_files where name = 'functions/access/grant_functions')
  and (
    role.rolname in ('trunkline_messages', 'trunkline_admin', 'trunkline_report')
    or role.rolname in (select role_name from trunkline.queue_grants)
  );

-- At most one row. Every change increments the version, so the index leads straight to the live row even when an old
-- snapshot keeps the dead ones.
create table trunkline.maintenance_state (
  version bigint primary key,
  last_run_at timestamptz,
  is_run_by_server boolean,
  last_error text,
  last_error_at timestamptz,
  -- The remaining columns carry the progress of run_maintenance_step from one call to the next.
  last_full_run_at timestamptz,
  pending_tasks text[],
  deduplications_page bigint,
  fifo_history_from timestamptz,
  examined_queue_id bigint,
  sampled_at timestamptz
);
