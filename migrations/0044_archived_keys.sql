-- A finished job keeps its key.

-- A call that waits for this upgrade must do so before it enters the functions that change with this table.
lock table trunkline.queues;

-- Null unless the message was a job.
alter table trunkline.archive_entries add column message_key text collate "C";

alter type trunkline.traced_message add attribute message_key text;
