-- Makes the rest of the transaction wait a limited time for each lock and then fail with 55P03. For statements of a
-- server that may meet a lock that they cannot skip, such as that on a key that another transaction is inserting.
create or replace function trunkline._limit_lock_waits(p_limit_ms integer default 10)
returns text
language sql
return set_config('lock_timeout', p_limit_ms::text, true);
