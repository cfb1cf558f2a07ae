-- Every group of every FIFO queue: how deep it is, and what blocks it.
--
-- Two parts, because only the groups in use are in the index on visible_at, by which `where is_blocked` is
-- answered without a look at the others. An emptied group can have messages of a send that committed late.
create or replace view trunkline.message_group_backlog as
select
  queue.account_id,
  queue.name as queue_name,
  live.group_id as message_group_id,
  trunkline._report_group_depth(queue.id, live.group_id, live.head_id) as depth,
  -- The first condition is redundant, but the index can serve it in any join order.
  live.visible_at > statement_timestamp() and live.visible_at > clock.now as is_blocked,
  case when live.visible_at > clock.now then coalesce(head.received_at, head.sent_at) end as blocked_since,
  case when live.visible_at > clock.now then live.visible_at end as blocked_until,
  case when live.visible_at > clock.now then head.message_id end as blocked_by_message_id,
  case when live.visible_at > clock.now then head.receive_count end as blocked_by_receive_count,
  head.sent_at as oldest_sent_at,
  head.message_id as first_message_id,
  head.receive_count as first_receive_count,
  -- The function judges the session's role, and _allowed_queues judges current_user.
  case when head.received_at is not null and queue.id in (select id from trunkline._allowed_queues)
    then trunkline._report_first_error(queue.id, live.group_id, live.head_id, head.message_id)
  end as first_error,
  case when head.received_at is not null
    then trunkline._report_stuck_since(queue.id, live.group_id, live.head_id, head.message_id, clock.now)
  end as stuck_since
from trunkline.queues as queue
cross join trunkline._clock() as clock (now)
join trunkline.message_groups as live on live.queue_id = queue.id and live.emptied_at is null
cross join lateral trunkline._report_group_head(
  queue.id, live.group_id, live.head_id, clock.now - make_interval(secs => queue.message_retention_seconds)
) as head
union all
select
  queue.account_id,
  queue.name,
  emptied.group_id,
  trunkline._report_group_depth(queue.id, emptied.group_id, emptied.head_id),
  head.visible_at > clock.now,
  case when head.visible_at > clock.now then coalesce(head.received_at, head.sent_at) end,
  case when head.visible_at > clock.now then head.visible_at end,
  case when head.visible_at > clock.now then head.message_id end,
  case when head.visible_at > clock.now then head.receive_count end,
  head.sent_at,
  head.message_id,
  head.receive_count,
  case when head.received_at is not null and queue.id in (select id from trunkline._allowed_queues)
    then trunkline._report_first_error(queue.id, emptied.group_id, emptied.head_id, head.message_id)
  end,
  case when head.received_at is not null
    then trunkline._report_stuck_since(queue.id, emptied.group_id, emptied.head_id, head.message_id, clock.now)
  end
from trunkline.queues as queue
cross join trunkline._clock() as clock (now)
join trunkline.message_groups as emptied on emptied.queue_id = queue.id and emptied.emptied_at is not null
  and not emptied.is_confirmed_empty
cross join lateral trunkline._report_group_head(
  queue.id, emptied.group_id, emptied.head_id, clock.now - make_interval(secs => queue.message_retention_seconds)
) as head;

comment on view trunkline.message_group_backlog is 'Every message group of every FIFO queue that has messages.';
comment on column trunkline.message_group_backlog.account_id is 'Owning account.';
comment on column trunkline.message_group_backlog.queue_name is 'Queue name.';
comment on column trunkline.message_group_backlog.message_group_id is 'Group ID.';
comment on column trunkline.message_group_backlog.depth is 'Messages in any state, capped at 1000.';
comment on column trunkline.message_group_backlog.is_blocked is 'Whether the first message is in flight or delayed.';
comment on column trunkline.message_group_backlog.blocked_since is
  'When the blocking message was received, or sent if it is delayed.';
comment on column trunkline.message_group_backlog.blocked_until is 'When the blocking message becomes visible.';
comment on column trunkline.message_group_backlog.blocked_by_message_id is 'ID of the blocking message.';
comment on column trunkline.message_group_backlog.blocked_by_receive_count is
  'Receive count of the blocking message; 0 if it is delayed.';
comment on column trunkline.message_group_backlog.oldest_sent_at is 'When the first message was sent.';
comment on column trunkline.message_group_backlog.first_message_id is 'ID of the first message, blocking or not.';
comment on column trunkline.message_group_backlog.first_receive_count is 'Receive count of the first message.';
comment on column trunkline.message_group_backlog.first_error is
  'Last error of the first message in this queue. Null without the privilege peek.';
comment on column trunkline.message_group_backlog.stuck_since is
  'When the first message was first received, if the group is stuck as queue_problems defines it. Otherwise null.';
