-- Returns the advisory lock that uncommitted cancels share. Queues share 32 of them, so a transaction holds a bounded
-- number.
create or replace function trunkline._cancel_lock(p_queue_id bigint)
returns bigint
language sql
immutable
return hashtextextended('trunkline cancels', p_queue_id & 31);
