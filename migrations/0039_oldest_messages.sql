-- The received messages that had been due longest, in a queue whose delayed messages could hide them from a report.
alter table trunkline.queue_statistics add column oldest_ids bigint[];
