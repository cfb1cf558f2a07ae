create or replace view trunkline.failed_deliveries as
select
  failed_at,
  account_id,
  topic_name,
  subscription_id,
  queue_account_id,
  queue_name,
  message_id,
  reason,
  dead_letter_queue_name
from trunkline.delivery_failures;

comment on view trunkline.failed_deliveries is 'Recent messages that a topic could not deliver to a subscribed queue.';
comment on column trunkline.failed_deliveries.failed_at is 'Time of the publish.';
comment on column trunkline.failed_deliveries.account_id is 'Account that owns the topic.';
comment on column trunkline.failed_deliveries.topic_name is 'Topic name.';
comment on column trunkline.failed_deliveries.subscription_id is 'Last part of the subscription ARN.';
comment on column trunkline.failed_deliveries.queue_account_id is 'Account that owns the queue.';
comment on column trunkline.failed_deliveries.queue_name is 'Subscribed queue.';
comment on column trunkline.failed_deliveries.message_id is 'Message ID that the publish returned.';
comment on column trunkline.failed_deliveries.reason is
  'One of queue_missing, access_denied, too_large, too_many_attributes and invalid_characters.';
comment on column trunkline.failed_deliveries.dead_letter_queue_name is
  'Queue that got the message instead. Null if it was dropped.';
