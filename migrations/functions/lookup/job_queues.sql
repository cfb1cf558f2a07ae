-- A deploy records what a job declares in declared_limits. The queue's row has it, so no caller reads another page.

-- Returns the name of the queue whose handler is this job's onFailed, or null.
create or replace function trunkline._hook_queue_name(p_queue trunkline.queues)
returns text
language sql
immutable
return (p_queue).declared_limits ->> 'onFailedQueueName';

-- Returns the name of the queue in which notices of this job can wait, or null. They stay there when a deploy removes
-- the hook, which leaves a JSON null in place of the name. src/client/jobs/names.ts forms the same name.
create or replace function trunkline._notice_queue_name(p_queue trunkline.queues)
returns text
language sql
immutable
return case when (p_queue).declared_limits ? 'onFailedQueueName' then replace((p_queue).name, '.', '-') || '-on-failed' end;
