-- The results and the progress of jobs.

-- A call that waits for this upgrade must do so before it enters the functions that change with these tables.
lock table trunkline.queues;

-- The latest progress of each attempt that reports any. It is no column of messages, because a transactional handler
-- may have locked its message, and above read committed a change to that row would make its delete fail.
create table trunkline.job_progress (
  -- These three are copied from the message. A row counts only while its message still has them.
  queue_id bigint not null,
  id bigint not null,
  receipt_nonce bytea not null,
  progress text not null,
  primary key (id, receipt_nonce)
) with (fillfactor = 50);

-- The result is JSON. It is stored as text, because jsonb rejects \u0000 and lone surrogates.
alter table trunkline.archive_entries add column result text;
