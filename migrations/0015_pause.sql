-- Both are null unless the queue is paused. A forwarding queue is never paused.
alter table trunkline.queues add column paused_at timestamptz;
alter table trunkline.queues add column paused_by text;

-- Serves the metrics.
create index queues_paused on trunkline.queues (paused_at) where paused_at is not null;
