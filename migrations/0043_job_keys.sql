-- What the keys of jobs need when a job crashes, keeps failing, or is sent by many requests at once.

-- A call that waits for this upgrade must do so before it enters the functions that change with these tables.
lock table trunkline.queues;

-- When the failed job that this one has replaced was first due. It has no index, and is null in all other messages.
alter table trunkline.messages add column inherited_due_at timestamptz;

-- How many of a job's sends in a row have overlapped the previous one. Null means none.
alter table trunkline.message_keys add column overlapping_sends integer;

alter type trunkline.candidate add attribute is_superseded boolean;
