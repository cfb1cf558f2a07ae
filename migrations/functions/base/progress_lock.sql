-- Returns the advisory lock that keeps a report of a job's progress apart from its erasure. Jobs share 1,024 of them, so
-- that a large erasure cannot fill the lock table.
create or replace function trunkline._progress_lock(p_id bigint)
returns bigint
language sql
immutable
return (hashtext('trunkline progress')::bigint << 32) | (p_id & 1023);
