-- The samples of every queue, with what changed since the figures of the sample before were last seen to hold.
create or replace view trunkline.queue_history as
select
  sample.account_id,
  sample.queue_name,
  sample.sampled_at,
  sample.visible,
  sample.in_flight,
  sample.delayed,
  sample.added_total - before.added_total as added,
  sample.removed_total - before.removed_total as removed,
  case when before.queue_id is not null
    then sample.sampled_at - greatest(before.sampled_at, sample.unchanged_until)
  end as elapsed
from trunkline.queue_statistics as sample
left join lateral (
  select previous.queue_id, previous.sampled_at, previous.added_total, previous.removed_total
  from trunkline.queue_statistics as previous
  where previous.account_id = sample.account_id
    and previous.queue_name = sample.queue_name
    and previous.sampled_at < sample.sampled_at
  order by previous.sampled_at desc
  limit 1
) as before on before.queue_id = sample.queue_id;

comment on view trunkline.queue_history is
  'The figures of every queue, sampled once in a minute while a server runs, if they changed: until the next sample they are as in the one before. Kept for trunkline.settings.statistics_retention; of what is older the last sample of each queue stays, for as long as the queue. Goes on over a purge, and after a queue was deleted.';
comment on column trunkline.queue_history.account_id is 'Owning account.';
comment on column trunkline.queue_history.queue_name is 'Queue name.';
comment on column trunkline.queue_history.sampled_at is 'Time of the sample.';
comment on column trunkline.queue_history.visible is 'Visible messages.';
comment on column trunkline.queue_history.in_flight is 'In-flight messages.';
comment on column trunkline.queue_history.delayed is 'Delayed messages.';
comment on column trunkline.queue_history.added is
  'Messages added during elapsed. Null in the first sample and after a purge.';
comment on column trunkline.queue_history.removed is
  'Messages deleted, expired or moved during elapsed. Null when added is.';
comment on column trunkline.queue_history.elapsed is
  'Time since the previous check, normally a minute. Null when added is.';
