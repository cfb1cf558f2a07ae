-- A wait for a superseded job continues with its heir, the job that has taken its place.

-- A call that waits for this upgrade must do so before it enters the functions that change with these tables.
lock table trunkline.queues;

-- The heirs of the jobs in unfinished_ids, as {"<id>": {"messageId": …, "isReplacement": …}}. A sender cannot store an
-- heir in the job's own row, because a transactional handler may have locked it.
alter table trunkline.message_keys add column heirs jsonb;

-- The message ID of the job's heir. It is null unless the job was discarded because its key was sent again.
alter table trunkline.archive_entries add column heir_id uuid;
