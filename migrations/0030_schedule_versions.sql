-- Schedules get a versioned key, a record of skipped runs, and an index of each FIFO group's order.
-- docs/internals/schedules.md explains the design.

-- A call that waits for this upgrade must do so before it stores a schedule, or it would not claim the name.
lock table trunkline.settings;

-- Keeps names unique, which a versioned key cannot. A row never changes, and is deleted with its schedule.
create table trunkline.schedule_names (
  account_id text not null,
  name text not null
) with (
  autovacuum_vacuum_scale_factor = 0.01,
  autovacuum_vacuum_threshold = 1000,
  vacuum_truncate = false
);
insert into trunkline.schedule_names (account_id, name) select account_id, name from trunkline.schedules;
-- Building the index afterwards is faster, and every request waits meanwhile.
alter table trunkline.schedule_names add primary key (account_id, name);

-- Every update sets it. No inlined function takes this table's row type, so the default can come with the column, which
-- rewrites no row.
alter table trunkline.schedules add column changed_at timestamptz not null default '-infinity';

-- A subscriber keeps its key, because the previous release's changes identify a row by its name alone. If it ever
-- publishes, it sends whole rows, which suit a subscriber with either key.
do $$
begin
  if exists (select from pg_catalog.pg_subscription_rel where srrelid = 'trunkline.schedules'::regclass) then
    alter table trunkline.schedules replica identity full;
  else
    alter table trunkline.schedules drop constraint schedules_pkey, add primary key (account_id, name, changed_at);
  end if;
end
$$;

-- How many runs missed_runs = 'skip' has omitted, and the due time of the latest. Both are null until then.
alter table trunkline.schedules add column skipped_runs bigint;
alter table trunkline.schedules add column last_skipped_at timestamptz;

-- The schedules for which later ones of their FIFO group wait.
drop index trunkline.schedules_blocked_idx;
create index schedules_group_idx
  on trunkline.schedules (account_id, (coalesce(queue_name, topic_name)), group_id, due_at, created_at)
  where coalesce(queue_name, topic_name) like '%.fifo' and paused_at is null and (failing_since is null or is_blocked);
