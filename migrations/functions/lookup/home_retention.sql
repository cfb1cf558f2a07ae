-- Returns the retention that applies to a queue's messages. A forwarding queue expires nothing, but its home does.
create or replace function trunkline._home_retention(p_queue trunkline.queues)
returns integer
language sql
immutable
return coalesce(((p_queue).home_columns ->> 'message_retention_seconds')::integer, (p_queue).message_retention_seconds);
