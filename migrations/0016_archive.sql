-- Messages that were deleted, discarded or expired while their queue had an archive. Rows are never updated.
create table trunkline.archive_entries (
  archive_id uuid not null,
  -- The id in trunkline.messages, which orders a FIFO group.
  id bigint not null,
  archived_at timestamptz not null,
  sent_at timestamptz not null,
  received_at timestamptz,
  first_received_at timestamptz,
  waiting_time interval,
  processing_time interval,
  receive_count integer not null,
  message_id uuid not null,
  outcome text not null,
  sender_id text not null,
  group_id text collate "C",
  deduplication_id text collate "C",
  trace_header text,
  dead_letter_source_arn text,
  last_error text,
  attributes jsonb,
  body text not null,
  -- Includes the time so that a delete cannot fail if a restored sequence repeats an id.
  primary key (archive_id, id, archived_at)
) with (
  autovacuum_vacuum_scale_factor = 0.05,
  autovacuum_vacuum_cost_delay = 0
);

-- Serves trimming, counting and percentiles. The condition keeps the planner from using it for lookups by id.
create index archive_entries_archived_at_idx on trunkline.archive_entries (archive_id, archived_at)
  where archived_at > '-infinity';

-- Running totals, so that the size of an archive is known without reading it. Only maintenance writes them.
create table trunkline.archive_totals (
  archive_id uuid primary key,
  -- The totals cover the entries archived before this time.
  counted_until timestamptz not null,
  messages bigint not null,
  size_bytes bigint not null,
  -- No earlier entry is left. Scans start here, past the dead rows that an old snapshot keeps.
  trimmed_until timestamptz not null
);

-- Both are null without an archive. Unlike the queue's id, archive_id survives purges and moves between databases.
alter table trunkline.queues add column archive_id uuid;
alter table trunkline.queues add column archive_retention_seconds integer;

create index queues_archive_id_idx on trunkline.queues (archive_id) where archive_id is not null;
