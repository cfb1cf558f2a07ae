-- What queue_objective needs: timings that do not wait for the commit horizon, and the ages of past backlogs.

-- A call that waits for this upgrade must do so before it enters the functions that change with these tables.
lock table trunkline.queues;

-- The transaction that wrote the timings. The system column xmin would not do, since it can name a subtransaction.
alter table trunkline.count_deltas add column timed_by xid8;

-- The timings of the deltas up to this ID that this snapshot shows are in timing_statistics already.
alter table trunkline.commit_horizon add column timed_through bigint;
alter table trunkline.commit_horizon add column timed_snapshot pg_snapshot;

-- How long the oldest message had been due at sampled_at. It is null if none was due, and in rows from before 3.1.0.
alter table trunkline.queue_statistics add column oldest_due_age interval;
alter table trunkline.hourly_statistics add column oldest_due_age interval;
