-- What jobs need of schedules, keys and errors.

-- A call that waits for this upgrade must do so before it enters the functions that change with these tables.
lock table trunkline.queues;
lock table trunkline.settings;

-- Null for a plain schedule. A job's schedule sends no run while its previous one waits for its first receive.
alter table trunkline.schedules add column is_job boolean;
-- The latest run of a job's schedule.
alter table trunkline.schedules add column last_message_id uuid;

-- The messages that a job has sent with this key, and that may still be in the queue. Null for any other key.
alter table trunkline.message_keys add column unfinished_ids bigint[];
-- Those up to this id were running when the key was sent again or canceled, and are not retried.
alter table trunkline.message_keys add column superseded_until_id bigint;

-- The frames of last_error's stack trace.
alter table trunkline.messages add column stack_trace text;
alter table trunkline.archive_entries add column stack_trace text;
