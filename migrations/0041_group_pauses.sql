-- Pausing a message group. docs/internals/receiving.md explains it.

-- A call that waits for this upgrade must do so before it enters the functions that change with this table.
lock table trunkline.queues;

-- True while the queue has rows in group_pauses, and otherwise null. Only then do receives read that table.
alter table trunkline.queues add column has_group_pauses boolean;

-- Each pause is a row of its own, so that pauses never wait for each other. A group is paused until its last one ends.
create table trunkline.group_pauses (
  -- A purge gives the queue a new id.
  queue_id bigint not null references trunkline.queues on update cascade on delete cascade,
  -- Infinity means until it is resumed, and -infinity that it was. It precedes the group in the key, so that receives
  -- pass no ended pauses.
  ends_at timestamptz not null,
  group_id text not null,
  id uuid not null,
  paused_at timestamptz not null,
  paused_by text not null,
  primary key (queue_id, ends_at, group_id, id)
);
