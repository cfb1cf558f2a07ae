-- A histogram of the time from first being due to the delete.

-- A call that waits for this upgrade must do so before it enters the functions that change with this table.
lock table trunkline.queues;
lock table trunkline.commit_horizon;

-- Parallel to buckets. It leaves out what was deleted before this migration, and is null in a row from that time.
alter table trunkline.timing_statistics add column latency integer[];
