-- Stores the staged messages as their transaction commits.
--
-- The application's deferred foreign keys may have to wait for rows, which they must not do while groups are locked. So a
-- row updates itself, and that fires the trigger again behind all events that are queued by then. The second event stores
-- the row and all later ones.
create or replace function trunkline._store_at_commit()
returns trigger
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
declare
  v_is_complete boolean;
begin
  if tg_op = 'INSERT' then
    -- A row leaves the work to the one before it, except where reading the index would conflict.
    if current_setting('transaction_isolation') <> 'serializable' then
      perform from trunkline.staged_messages where transaction_id = new.transaction_id and id = new.id - 1;
    end if;
    if not found then
      update trunkline.staged_messages set published_id = null where ctid = new.ctid;
    end if;
    return null;
  end if;
  -- An earlier event may have stored the row. If it is still there, it is added to the list of staged rows again,
  -- because the application may have reset the setting that holds the list.
  perform trunkline._note_staged_row(ctid) from trunkline.staged_messages where ctid = new.ctid;
  v_is_complete := not found;
  while not v_is_complete loop
    v_is_complete := trunkline._store_staged_messages(new.id);
  end loop;
  return null;
end
$$;

-- Stores the staged messages now, so that an erasure finds them, including the copies that topics make.
create or replace function trunkline._store_staged_now()
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
begin
  -- Rows exist only while the trigger is deferred.
  if exists (select from trunkline.staged_messages where transaction_id = pg_current_xact_id_if_assigned()) then
    perform trunkline._fire_store_at_commit();
  end if;
end
$$;

create or replace function trunkline._fire_store_at_commit()
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  set constraints trunkline.store_at_commit immediate;
  set constraints trunkline.store_at_commit deferred;
end
$$;

-- A migration cannot create the trigger, because it runs before the function exists. A topic's copies need no event,
-- since the commit is already storing messages when it stages them.
do $$
begin
  if not exists (
    select from pg_trigger where tgrelid = 'trunkline.staged_messages'::regclass and tgname = 'store_at_commit'
  ) then
    create constraint trigger store_at_commit after insert or update on trunkline.staged_messages
    initially deferred
    for each row when (case when trunkline._note_staged_row(new.ctid) then new.published_id is null end)
    execute function trunkline._store_at_commit();
    alter table trunkline.staged_messages enable always trigger store_at_commit;
  end if;
end
$$;
