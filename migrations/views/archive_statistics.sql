create or replace view trunkline.archive_statistics as
select
  queue.account_id,
  queue.name as queue_name,
  make_interval(secs => queue.archive_retention_seconds) as retention,
  archive.messages as message_count,
  archive.size_bytes,
  archive.oldest_archived_at,
  archive.sample_size,
  archive.waiting[1] as waiting_p50,
  archive.waiting[2] as waiting_p95,
  archive.waiting[3] as waiting_p99,
  archive.processing[1] as processing_p50,
  archive.processing[2] as processing_p95,
  archive.processing[3] as processing_p99
from trunkline.queues as queue
cross join lateral trunkline._report_archive(
  queue.archive_id, statement_timestamp() - make_interval(secs => queue.archive_retention_seconds)
) as archive
-- A forwarding queue has entries only if the queue used to live here.
where queue.archive_id is not null
  and not starts_with(queue.account_id, '/')
  and (queue.forwards_to is null or archive.messages > 0);

comment on view trunkline.archive_statistics is 'The size of every archive, and how long its messages took.';
comment on column trunkline.archive_statistics.account_id is 'Owning account.';
comment on column trunkline.archive_statistics.queue_name is 'Queue name.';
comment on column trunkline.archive_statistics.retention is 'How long messages are kept.';
comment on column trunkline.archive_statistics.message_count is 'Archived messages, including those awaiting removal.';
comment on column trunkline.archive_statistics.size_bytes is 'Their approximate size on disk, with indexes.';
comment on column trunkline.archive_statistics.oldest_archived_at is
  'When the oldest was archived. Null if there is none.';
comment on column trunkline.archive_statistics.sample_size is
  'Deleted messages among the latest 10,000, which the percentiles describe.';
comment on column trunkline.archive_statistics.waiting_p50 is 'Median waiting_time.';
comment on column trunkline.archive_statistics.waiting_p95 is 'Its 95th percentile.';
comment on column trunkline.archive_statistics.waiting_p99 is 'Its 99th percentile.';
comment on column trunkline.archive_statistics.processing_p50 is 'Median processing_time.';
comment on column trunkline.archive_statistics.processing_p95 is 'Its 95th percentile.';
comment on column trunkline.archive_statistics.processing_p99 is 'Its 99th percentile.';
