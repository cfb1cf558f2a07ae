-- Topics, their subscriptions and grants, and a log of failed deliveries.

create table trunkline.topics (
  -- A FIFO topic uses this as its queue_id in deduplications and send locks, so it is negative. It is random because a
  -- sequence would fall behind under logical replication.
  id bigint primary key default -1 - (uuid_hash_extended(gen_random_uuid(), 0) & 9007199254740990),
  account_id text not null,
  name text not null,
  is_fifo boolean not null,
  -- The SNS attributes that were set, as strings.
  attributes jsonb not null,
  tags jsonb not null,
  created_at timestamptz not null default clock_timestamp(),
  constraint topics_account_id_name_key unique (account_id, name)
);

-- Queues are referenced by name: a subscription can precede its queue, and outlives it.
create table trunkline.subscriptions (
  id uuid primary key default gen_random_uuid(),
  topic_id bigint not null references trunkline.topics on delete cascade,
  queue_account_id text not null,
  queue_name text not null,
  -- The queue's ARN as the subscriber wrote it.
  endpoint text not null,
  -- The subscriber's ARN.
  principal text not null,
  -- Who chose the queue, and who chose the dead-letter queue. See functions/topics/consent.sql.
  authority text not null,
  dead_letter_authority text,
  -- The SNS attributes that were set, as strings. The next five columns are derived from them.
  attributes jsonb not null default '{}',
  is_raw boolean not null default false,
  -- In the queue's account.
  dead_letter_queue_name text,
  filter jsonpath,
  -- Null unless the filter applies to the body.
  filter_body_keys text[],
  filter_has_cidr boolean not null default false,
  created_at timestamptz not null default clock_timestamp(),
  constraint subscriptions_topic_id_queue_key unique (topic_id, queue_account_id, queue_name)
);

-- These tell the reconciler which forwarding queues are needed.
create index subscriptions_queue_idx on trunkline.subscriptions (queue_account_id, queue_name);
create index subscriptions_dead_letter_queue_idx on trunkline.subscriptions (queue_account_id, dead_letter_queue_name)
  where dead_letter_queue_name is not null;

-- Publishers only insert, so they never wait for each other here. Maintenance bounds the size.
create table trunkline.delivery_failures (
  failed_at timestamptz not null,
  account_id text not null,
  topic_name text not null,
  subscription_id uuid not null,
  queue_account_id text not null,
  queue_name text not null,
  message_id uuid not null,
  reason text not null,
  -- Null if the message was dropped.
  dead_letter_queue_name text,
  primary key (failed_at, subscription_id, message_id)
);

-- Serves maintenance, which limits dropped and dead-lettered deliveries separately.
create index delivery_failures_kind_idx on trunkline.delivery_failures ((dead_letter_queue_name is null), failed_at);

create table trunkline.topic_grants (
  role_name text not null,
  account_id text not null,
  topic_name_pattern text not null,
  privilege text not null,
  primary key (role_name, account_id, topic_name_pattern, privilege)
);

-- A validated message on its way from a topic to its queues.
create type trunkline.notification as (
  message_id uuid,
  sequence_number text,
  body text,
  subject text,
  attributes jsonb,
  -- Differs from attributes with MessageStructure, where they are filtered on but not delivered.
  filter_attributes jsonb,
  group_id text,
  deduplication_id text,
  trace_header text,
  raw_size_bytes integer,
  -- Why no queue can take the raw form, or null.
  raw_failure text,
  -- The envelope before and after the subscription id.
  envelope_head text,
  envelope_tail text
);
