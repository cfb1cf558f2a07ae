-- Returns the delay that makes a message due at a time: zero if that has passed, and null for null. It counts from the
-- start of the statement and rounds up, so that the message is never early.
create or replace function trunkline.seconds_until(due_at timestamptz)
returns bigint
language sql
stable
strict
set search_path = pg_catalog, pg_temp
as $$
  select trunkline._whole_seconds(greatest(extract(epoch from due_at) - extract(epoch from statement_timestamp()), 0))
$$;
