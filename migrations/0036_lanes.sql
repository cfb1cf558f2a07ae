-- Priorities and the limit per message group. docs/internals/lanes.md explains both.

alter table trunkline.queues add column max_in_flight_per_group integer;

drop index trunkline.queues_limited;
create index queues_limited on trunkline.queues (id)
  where max_in_flight is not null or max_per_second is not null or max_in_flight_per_group is not null;

-- A message with a priority has it as its precedence, 1 or 2. These are the low-water marks of the two levels.
alter table trunkline.queue_progress add column priority_from timestamptz[];

-- The slot of its group that the latest receive took. It is 0 if the message has none but is in the index below, and
-- null in a queue without the limit.
alter table trunkline.messages add column slot smallint;

create index messages_limited_idx
  on trunkline.messages (queue_id, coalesce(group_id, ''), coalesce(precedence, 0), visible_at)
  with (deduplicate_items = off)
  where slot is not null;

-- Each slot that was used recently has two rows. One never changes, and keeps two transactions from creating the slot.
-- The other has the latest receive, whose time is part of the key so that a lookup passes no old versions.
create table trunkline.group_slots (
  queue_id bigint not null,
  group_id text collate "C" not null,
  slot smallint not null,
  -- This is -infinity in the row that never changes.
  taken_at timestamptz not null,
  -- The id in trunkline.messages. The slot is occupied while that message is held with this slot.
  held_id bigint,
  primary key (queue_id, group_id, slot, taken_at)
) with (
  autovacuum_vacuum_scale_factor = 0.02,
  autovacuum_vacuum_threshold = 5000,
  autovacuum_vacuum_cost_delay = 0
);

-- Where receives start to scan a priority level of a queue with the limit, and the groups that still have messages
-- before that time.
create table trunkline.passed_groups (
  queue_id bigint not null,
  level integer not null,
  version bigint not null,
  -- Null: at the level's low-water mark.
  scan_from timestamptz,
  -- The empty string stands for the messages without a group.
  group_ids text[] not null,
  -- The low-water mark of each group.
  group_froms timestamptz[] not null,
  -- As in queue_progress, the row does not hold for a longer retention period.
  retention_seconds integer not null,
  primary key (queue_id, level, version)
) with (
  autovacuum_vacuum_scale_factor = 0,
  autovacuum_vacuum_threshold = 500,
  autovacuum_vacuum_cost_delay = 0
);

-- A range of messages that one index has in the order of visible_at.
create type trunkline.lane as (
  level integer,
  -- Null: all groups but the skipped ones.
  group_id text,
  visible_from timestamptz,
  visible_until timestamptz,
  skipped_groups text[]
);

-- A message that a receive has read from a lane, and the slot that it means to take for it.
create type trunkline.candidate as (
  tid tid,
  id bigint,
  group_id text,
  visible_at timestamptz,
  is_exhausted boolean,
  slot smallint,
  -- The slot's taken_at when it was found free, or null if it had no rows.
  taken_at timestamptz
);

alter type trunkline.claim
  -- One element per message in a queue with the limit.
  add attribute slots smallint[],
  -- The messages may differ in priority, so they are returned in the order of the claim.
  add attribute is_ordered boolean,
  -- The first message got the turn of the oldest.
  add attribute has_oldest boolean;
