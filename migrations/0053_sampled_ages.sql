-- A call that waits for this upgrade must do so before it enters the functions that change with this table.
lock table trunkline.queues;

-- The longest that a message had been in flight at sampled_at, or zero if none was. It is null for a queue whose hidden
-- messages are few enough to count, and in rows from before version 1.0.0.
alter table trunkline.queue_statistics add column oldest_in_flight_age interval;
