create or replace view trunkline.topic_overview as
select
  topic.account_id,
  topic.name as topic_name,
  topic.is_fifo,
  (select count(*) from trunkline.subscriptions where topic_id = topic.id) as subscriptions,
  coalesce(failed.deliveries, 0) as failed_deliveries,
  failed.last_failed_at,
  topic.created_at
from trunkline.topics as topic
left join (
  select account_id, topic_name, count(*) as deliveries, max(failed_at) as last_failed_at
  from trunkline.delivery_failures
  group by account_id, topic_name
) as failed on failed.account_id = topic.account_id and failed.topic_name = topic.name;

comment on view trunkline.topic_overview is 'One row per topic.';
comment on column trunkline.topic_overview.account_id is 'Account that owns the topic.';
comment on column trunkline.topic_overview.topic_name is 'Topic name.';
comment on column trunkline.topic_overview.is_fifo is 'Whether it is a FIFO topic.';
comment on column trunkline.topic_overview.subscriptions is 'Number of subscriptions.';
comment on column trunkline.topic_overview.failed_deliveries is 'Number of rows in failed_deliveries.';
comment on column trunkline.topic_overview.last_failed_at is 'Time of the latest of them.';
comment on column trunkline.topic_overview.created_at is 'Creation time.';
