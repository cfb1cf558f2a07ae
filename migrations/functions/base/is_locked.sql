-- Returns whether another transaction holds a lock. The lock is released within the same expression, where nothing can
-- interrupt it.
create or replace function trunkline._is_locked(p_lock bigint)
returns boolean
language sql
volatile
return case when pg_try_advisory_lock_shared(p_lock) then not pg_advisory_unlock_shared(p_lock) else true end;
