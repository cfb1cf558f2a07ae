-- The messages of send_at_commit and publish_at_commit, from the call until the commit. No row is ever committed, so the
-- table is unlogged, which also keeps it out of publications.
create unlogged table trunkline.staged_messages (
  transaction_id xid8 not null default pg_current_xact_id(),
  -- Gives the order of the calls. The cache makes most IDs of a session consecutive.
  id bigint generated always as identity (cache 1000),
  -- For a topic's copy for a FIFO queue, the ID of the published message. Null for the message of a call.
  published_id bigint,
  is_for_topic boolean not null,
  account_id text not null,
  name text not null,
  delay_seconds bigint,
  group_id text,
  -- Null if the message cannot be a duplicate.
  deduplication_id text,
  trace_header text,
  subject text,
  structure text,
  attributes jsonb,
  body text not null,
  primary key (transaction_id, id)
) with (
  autovacuum_vacuum_scale_factor = 0,
  autovacuum_vacuum_threshold = 1000,
  autovacuum_vacuum_cost_delay = 0
);

-- A value of messages_id_seq at which that sequence was known not to lag. It is unlogged, so that a logical copy lacks it.
create unlogged sequence trunkline.checked_message_id;

-- True once FifoThroughputScope has changed, and otherwise null.
--
-- Changing this table also makes the publishers of earlier releases wait before they reach _deliver, which gains an
-- argument.
alter table trunkline.topics add column has_changed_deduplication_scope boolean;
