-- Both are null unless the queue is paused. A forwarding queue is never paused.
alter table trunkline.queues add column paused_at timestamptz;
alter table trunkline.queues add column paused_by text;
