-- Converts the tables to exactly what migrations 0001 to 0005 create; those files explain the columns. Tables are
-- altered in place where the column order allows it, so that triggers, indexes and grants of users survive.

alter sequence trunkline.queue_ids rename to queues_id_seq;
alter sequence trunkline.message_ids rename to messages_id_seq;
alter sequence trunkline.count_delta_ids rename to count_deltas_id_seq;

create table trunkline._old_settings as table trunkline.settings;
create table trunkline._old_groups as table trunkline.message_groups;
create table trunkline._old_attempts as table trunkline.receive_attempts;
create table trunkline._old_progress as table trunkline.queue_progress;
drop table trunkline.settings, trunkline.message_groups, trunkline.receive_attempts, trunkline.queue_progress;

-- 0001_queues

alter table trunkline.queues
  alter column receipt_key set default uuid_send(gen_random_uuid()),
  add column has_noisy_groups boolean not null default false,
  add column has_changed_deduplication_scope boolean not null default false;
update trunkline.queues as queue
set has_changed_deduplication_scope = true
where exists (
  select
  from trunkline.deduplications as known
  where known.queue_id = queue.id and (known.scope = '') <> (queue.deduplication_scope = 'queue')
);
create index queues_dead_letter_target
on trunkline.queues (account_id, split_part(dead_letter_target_arn, ':', 6), name collate "C")
where dead_letter_target_arn is not null;
create index queues_in_order on trunkline.queues (account_id collate "C", name collate "C");

create table trunkline.queue_reservations (
  account_id text not null,
  name text not null,
  database_name text not null,
  reserved_at timestamptz not null default clock_timestamp(),
  is_ending boolean not null default false,
  primary key (account_id, name)
);
create index queue_reservations_ending_idx on trunkline.queue_reservations (reserved_at) where is_ending;

create table trunkline.queue_tombstones (
  queue_id bigint primary key,
  account_id text not null,
  name text not null,
  is_deleted boolean not null,
  added_at timestamptz not null,
  reaped_table text,
  reaped_through text,
  is_reaped boolean not null default false
);
insert into trunkline.queue_tombstones (queue_id, account_id, name, is_deleted, added_at)
select queue_id, account_id, name, is_deleted, discarded_at from trunkline.discarded_queues;

create table trunkline.settings (
  is_only_row boolean primary key default true check (is_only_row),
  account_id text not null default '000000000000',
  region text not null default 'us-east-1',
  in_flight_limit_standard integer not null default 120000,
  in_flight_limit_fifo integer not null default 20000,
  delay_limit_seconds integer not null default 900,
  visibility_timeout_limit_seconds integer not null default 43200,
  message_size_limit_bytes integer not null default 1048576,
  retention_limit_seconds integer not null default 1209600,
  statistics_retention interval not null default '2 days'
    check (statistics_retention between interval '0' and interval '90 days')
);
insert into trunkline.settings (
  account_id, region, in_flight_limit_standard, in_flight_limit_fifo, statistics_retention
)
select account_id, region, in_flight_limit_standard, in_flight_limit_fifo, statistics_retention
from trunkline._old_settings;

-- 0002_messages

alter index trunkline.messages_pkey set (fillfactor = 50);
alter index trunkline.messages_visible_at_idx set (deduplicate_items = off, fillfactor = 50);
alter table trunkline.messages
  alter column receipt_nonce type bytea using uuid_send(receipt_nonce),
  add column receive_count_on_arrival integer,
  add column is_preferred boolean;
create index messages_preferred_idx on trunkline.messages (queue_id, visible_at)
  where is_preferred;

create type trunkline.received_message as (
  requester_number integer,
  message_id uuid,
  receipt_handle text,
  body text,
  attributes jsonb,
  sender_id text,
  sent_at timestamptz,
  first_received_at timestamptz,
  receive_count integer,
  group_id text,
  deduplication_id text,
  sequence_number bigint,
  trace_header text,
  dead_letter_source_arn text,
  dead_letter_queue_id bigint
);
create type trunkline.refusal as (sql_state text, message text, hint text);
create type trunkline.send_outcome as (
  refusal trunkline.refusal,
  message_ids uuid[],
  sequence_numbers bigint[],
  attributes jsonb[]
);

-- 0003_fifo_queues

create table trunkline.message_groups (
  queue_id bigint not null,
  group_id text collate "C" not null,
  changed_at timestamptz not null default clock_timestamp(),
  head_id bigint not null,
  visible_at timestamptz not null,
  emptied_at timestamptz,
  is_confirmed_empty boolean not null default false,
  primary key (queue_id, group_id, changed_at)
) with (
  fillfactor = 70,
  autovacuum_vacuum_scale_factor = 0.02,
  autovacuum_vacuum_threshold = 1000,
  autovacuum_vacuum_cost_delay = 0
);
insert into trunkline.message_groups
select queue_id, group_id, changed_at, head_id, visible_at, drained_at, is_empty from trunkline._old_groups;
create index message_groups_visible_at_idx on trunkline.message_groups (queue_id, visible_at)
  where emptied_at is null;
create index message_groups_emptied_at_idx on trunkline.message_groups (queue_id, emptied_at)
  where emptied_at is not null and not is_confirmed_empty;
create index message_groups_to_examine_idx on trunkline.message_groups (emptied_at)
  where emptied_at > '-infinity' and not is_confirmed_empty;
create index message_groups_empty_idx on trunkline.message_groups (emptied_at)
  where is_confirmed_empty;

alter type trunkline.locked_group rename attribute place to tid;
drop index trunkline.deduplications_expires_at_idx;

create table trunkline.receive_attempts (
  queue_id bigint not null,
  attempt_id text collate "C" not null,
  ids bigint[] not null,
  receipt_nonces bytea[] not null,
  visible_at timestamptz not null,
  expires_at timestamptz not null,
  primary key (queue_id, attempt_id)
);
create index receive_attempts_expires_at_idx on trunkline.receive_attempts (expires_at)
  where expires_at > '-infinity';

-- A retried receive attempt builds receipt handles from stored nonces, and these must now carry the queue's signature.
create function trunkline._sign_old_nonce(p_queue_id bigint, p_id bigint, p_nonce bytea)
returns bytea
language sql
return substring(p_nonce for 8) || (
  select substring(sha256(receipt_key || substring(p_nonce for 8) || int8send(p_id)) for 8)
  from trunkline.queues
  where id = p_queue_id
);
update trunkline.messages
set receipt_nonce = trunkline._sign_old_nonce(queue_id, id, receipt_nonce)
where (queue_id, id) in (select queue_id, unnest(message_ids) from trunkline._old_attempts);
insert into trunkline.receive_attempts
select
  queue_id,
  attempt_id,
  message_ids,
  array(
    select trunkline._sign_old_nonce(queue_id, id, uuid_send(nonce))
    from unnest(message_ids, receipt_nonces) with ordinality as received (id, nonce, ordinality)
    order by ordinality
  ),
  visible_at,
  expires_at
from trunkline._old_attempts;
drop function trunkline._sign_old_nonce;

create table trunkline.repeatable_read_sends (
  transaction_id xid8 primary key,
  first_id bigint not null
);

-- 0004_counts

alter table trunkline.count_deltas add column cause text collate "C";

create table trunkline.queue_progress (
  queue_id bigint not null,
  version bigint not null default 1,
  added bigint not null default 0,
  removed bigint not null default 0,
  moved_in bigint not null default 0,
  moved_out bigint not null default 0,
  expired bigint not null default 0,
  folded_through bigint not null default 0,
  visible_from timestamptz not null default '-infinity',
  emptied_from timestamptz not null default '-infinity',
  preferred_from timestamptz not null default '-infinity',
  retention_seconds integer,
  in_flight_sample bigint,
  hidden_sample bigint,
  sampled_at timestamptz,
  watched_until timestamptz,
  primary key (queue_id, version)
) with (
  autovacuum_vacuum_scale_factor = 0,
  autovacuum_vacuum_threshold = 500,
  autovacuum_vacuum_cost_delay = 0
);
-- Maintenance recomputes low-water marks and samples.
insert into trunkline.queue_progress (queue_id, added, removed, folded_through)
select queue_id, added, removed, folded_through from trunkline._old_progress;
create index queue_progress_watched_until_idx on trunkline.queue_progress (watched_until)
  where watched_until is not null;
create index queue_progress_folded_through_idx on trunkline.queue_progress (folded_through);
create index queue_progress_stored_idx on trunkline.queue_progress (queue_id)
  where added <> removed;

create table trunkline.commit_horizon (
  version bigint primary key default 1,
  horizon_at timestamptz not null default '-infinity',
  horizon_delta_id bigint not null default 0,
  candidate_at timestamptz not null default '-infinity',
  candidate_delta_id bigint not null default 0,
  candidate_xid xid8 not null default '0',
  messages_last_id bigint not null default 0
) with (
  autovacuum_vacuum_scale_factor = 0,
  autovacuum_vacuum_threshold = 500,
  autovacuum_vacuum_cost_delay = 0
);
insert into trunkline.commit_horizon (horizon_at, horizon_delta_id, candidate_at, candidate_delta_id, candidate_xid)
select settled_at, settled_delta_id, candidate_at, candidate_delta_id, candidate_xid from trunkline.settlement;

create table trunkline.unfinished_receives (
  id uuid primary key default gen_random_uuid(),
  queue_id bigint not null
);

-- 0005_reporting

alter table trunkline.queue_statistics add column unchanged_until timestamptz;
drop index trunkline.queue_statistics_sampled_at_idx;
create index queue_statistics_sampled_at_idx on trunkline.queue_statistics (sampled_at)
  where sampled_at > '-infinity';

drop table
  trunkline._old_settings, trunkline._old_groups, trunkline._old_attempts, trunkline._old_progress,
  trunkline.discarded_queues, trunkline.settlement;
delete from trunkline.schema_migrations;
