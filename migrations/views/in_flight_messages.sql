-- Messages that somebody has received and not yet deleted.
create or replace view trunkline.in_flight_messages as
select
  queue.account_id,
  queue.name as queue_name,
  message.message_id,
  message.received_at,
  message.visible_again_at,
  message.receive_count,
  message.first_received_at,
  message.sent_at,
  message.message_group_id,
  message.sequence_number
from trunkline.queues as queue
cross join trunkline._clock() as clock (now)
cross join lateral trunkline._report_in_flight(queue.id, clock.now) as message;

comment on view trunkline.in_flight_messages is
  'Messages that were received, and whose visibility timeout is not over.';
comment on column trunkline.in_flight_messages.account_id is 'Owning account.';
comment on column trunkline.in_flight_messages.queue_name is 'Queue name.';
comment on column trunkline.in_flight_messages.message_id is 'Message ID.';
comment on column trunkline.in_flight_messages.received_at is 'Time of the latest receive.';
comment on column trunkline.in_flight_messages.visible_again_at is 'When the visibility timeout expires.';
comment on column trunkline.in_flight_messages.receive_count is 'Deliveries, including the current one.';
comment on column trunkline.in_flight_messages.first_received_at is 'Time of the first receive.';
comment on column trunkline.in_flight_messages.sent_at is 'Time of the send.';
comment on column trunkline.in_flight_messages.message_group_id is 'Group ID, if set.';
comment on column trunkline.in_flight_messages.sequence_number is 'FIFO sequence number. Null on standard queues.';
