create or replace view trunkline.queue_events as
select occurred_at, account_id, queue_name, action, actor, details, source, login_role, application_name
from trunkline.event_log;

comment on view trunkline.queue_events is 'Administrative changes to queues and recurring schedules.';
comment on column trunkline.queue_events.occurred_at is 'Time of the change.';
comment on column trunkline.queue_events.account_id is 'Owning account.';
comment on column trunkline.queue_events.queue_name is 'Queue name. Null for a schedule of a topic.';
comment on column trunkline.queue_events.action is 'The SQL function that makes such a change.';
comment on column trunkline.queue_events.actor is 'The role, access key or operating system user who made it.';
comment on column trunkline.queue_events.details is 'What changed. Never message contents, policies or tag values.';
comment on column trunkline.queue_events.source is 'One of sql, http, console, cli and queues_file.';
comment on column trunkline.queue_events.login_role is 'The role that logged in to PostgreSQL.';
comment on column trunkline.queue_events.application_name is 'The name that the connection gave itself.';
