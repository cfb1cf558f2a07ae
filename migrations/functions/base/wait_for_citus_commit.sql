-- Citus commits on the coordinator first, so a message is visible before the rows that its transaction has written on
-- workers. The sender keeps its locks until those are visible too. On Citus, the migrator therefore creates two triggers:
-- a sender locks its transaction ID, and a receive waits for the lock of each message's xmin.

create or replace function trunkline._citus_lock_key(p_xid xid)
returns integer
language sql
immutable
return (p_xid::text::bigint - 2147483648)::integer;

-- Fires for each count delta, which has the same xmin as its messages. Each savepoint has an ID of its own, so there is
-- a limit that protects the lock table.
create or replace function trunkline._lock_until_citus_commit()
returns trigger
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_key constant integer := trunkline._citus_lock_key(new.xmin);
  v_held constant integer[] := coalesce(nullif(current_setting('trunkline.citus_locks', true), ''), '{}');
begin
  if v_key <> all (v_held) and cardinality(v_held) < 32 then
    perform
      pg_advisory_xact_lock(hashtext('trunkline senders'), v_key),
      set_config('trunkline.citus_locks', (v_held || v_key)::text, true);
  end if;
  return null;
end
$$;

create or replace function trunkline._wait_for_citus_commit()
returns trigger
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_key constant integer := trunkline._citus_lock_key(old.xmin);
  -- One expression takes the lock and releases it, so that nothing can interrupt in between.
  v_ignored constant boolean := case
    when pg_advisory_lock_shared(hashtext('trunkline senders'), v_key) is not null
      then pg_advisory_unlock_shared(hashtext('trunkline senders'), v_key)
  end;
begin
  return null;
end
$$;
