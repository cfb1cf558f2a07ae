-- True while the queue has the retention that a pause gave it instead of SQS's four days, and otherwise null.
alter table trunkline.queues add column is_retention_raised boolean;
