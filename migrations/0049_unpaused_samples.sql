-- A call that waits for this upgrade must do so before it enters the functions that change with this table.
lock table trunkline.queues;

-- Like visible_from, but without the messages of paused groups. It is infinity if no others are visible, and null for a
-- queue without paused groups.
alter table trunkline.queue_statistics add column unpaused_from timestamptz;
