-- Finding a message by its message ID, and its last errors. docs/internals/message-ids.md explains the design.

-- A call that waits for this upgrade must do so before it enters the functions that store or move messages.
lock table trunkline.queues;

-- Where a message is when its message ID no longer says so. Plain sends, receives and deletes write nothing here.
-- Traffic only inserts, so it cannot conflict with maintenance at any isolation level.
create table trunkline.message_locations (
  message_id uuid not null,
  -- The id in trunkline.messages, and later in the archive.
  id bigint not null,
  recorded_at timestamptz not null,
  -- When maintenance checks whether the message is still there.
  check_at timestamptz not null,
  -- The queue is named because a purge changes its id but keeps its archive.
  account_id text not null,
  queue_name text not null,
  primary key (message_id, id, recorded_at)
) with (
  autovacuum_vacuum_scale_factor = 0.05,
  autovacuum_vacuum_threshold = 1000,
  autovacuum_vacuum_cost_delay = 0
);

create index message_locations_check_at_idx on trunkline.message_locations (check_at)
  where check_at > '-infinity';

-- Messages up to this id may have been forwarded from a database that was upgraded first, and have no location.
alter table trunkline.settings add column unlocated_until_id bigint;
update trunkline.settings
set unlocated_until_id = (select last_value from trunkline.messages_id_seq)
where exists (select from trunkline.stored_transfers);

-- Where dead letters from before this migration can be. They have no location, and a redrive policy can change.
create table trunkline.earlier_dead_letter_queues (
  account_id text not null,
  source_name text not null,
  target_name text not null,
  primary key (account_id, source_name, target_name)
);

insert into trunkline.earlier_dead_letter_queues (account_id, source_name, target_name)
select ltrim(queue.account_id, '/'), counted.source_name, queue.name
from trunkline.dead_letter_counts as counted
join trunkline.queues as queue on queue.id = counted.queue_id
union
select ltrim(account_id, '/'), name, split_part(dead_letter_target_arn, ':', 6)
from trunkline.queues
where dead_letter_target_arn is not null;

-- The queues that dead-lettered the message before the one in dead_letter_source_arn did, each named once.
alter table trunkline.messages add column earlier_sources text[];
alter table trunkline.archive_entries add column earlier_sources text[];

-- The receive_count at last_error_at.
alter table trunkline.messages add column last_error_attempt integer;
-- Up to four errors before last_error, oldest first, in the format of _error_history.
alter table trunkline.messages add column earlier_errors jsonb;

alter table trunkline.archive_entries add column last_error_at timestamptz;
alter table trunkline.archive_entries add column last_error_attempt integer;
alter table trunkline.archive_entries add column earlier_errors jsonb;
alter table trunkline.archive_entries add column dead_lettered_at timestamptz;

-- A message as a lookup by its message ID finds it, in a queue or an archive.
create type trunkline.traced_message as (
  account_id text,
  queue_name text,
  id bigint,
  state text,
  receive_count integer,
  sent_at timestamptz,
  visible_at timestamptz,
  first_received_at timestamptz,
  received_at timestamptz,
  retry_at timestamptz,
  dead_letter_source text,
  earlier_sources text[],
  dead_lettered_at timestamptz,
  archived_at timestamptz,
  last_error text,
  errors jsonb
);
