-- A job keeps its key through every move.

-- A call that waits for this upgrade must do so before it enters the functions that change with these tables.
lock table trunkline.queues;

-- When a job was last sent under its key. It is null until the job moves, because sent_at says so until then.
alter table trunkline.messages add column key_sent_at timestamptz;

-- How many superseded jobs the task has passed. Null means none.
alter table trunkline.message_move_progress add column superseded bigint;
