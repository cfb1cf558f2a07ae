-- What became of messages, whose dead letters a queue holds, and when it was last received from.
--
-- Naming trunkline.queues makes the migrator lock it, so that running calls wait before they write a count delta.

-- Numbers of messages, except for failed, which counts attempts.
create type trunkline.outcomes as (
  sent bigint,
  deleted bigint,
  failed bigint,
  dead_lettered bigint,
  expired bigint,
  discarded bigint
);

-- Failed attempts, or null. The causes 'dead_lettered' and 'discarded' are new as well.
alter table trunkline.count_deltas add column failed integer;
-- True or null. Earlier causes do not tell all outcomes apart, so counting starts with this migration.
alter table trunkline.count_deltas add column precedes_outcomes boolean;
update trunkline.count_deltas set precedes_outcomes = true where added <> 0 or removed <> 0;
-- The dead letters that arrived (positive) or left (negative), by the name of their source queue. Null if none did.
alter table trunkline.count_deltas add column dead_letters jsonb;
-- The latest receive that the statement knew of.
alter table trunkline.count_deltas add column received_at timestamptz;

-- The outcomes of all folded deltas. Null is the same as zeros.
alter table trunkline.queue_progress add column outcomes trunkline.outcomes;
alter table trunkline.queue_progress add column last_received_at timestamptz;

-- The outcomes since the previous sample of this name, and the totals of this queue_id, from which the next sample
-- counts. Both are null in earlier samples. The last outcomes of a deleted queue have a sample with the queue_id 0.
alter table trunkline.queue_statistics add column outcomes trunkline.outcomes;
alter table trunkline.queue_statistics add column outcome_totals trunkline.outcomes;
-- True or null. The sample is part of a row in hourly_statistics, and stays only because the next one counts from it.
alter table trunkline.queue_statistics add column is_merged boolean;

-- Old samples, merged by the hour. The time and the numbers of messages are those of the hour's last sample.
create table trunkline.hourly_statistics (
  account_id text not null,
  queue_name text not null,
  sampled_at timestamptz not null,
  visible bigint not null,
  in_flight bigint not null,
  delayed bigint not null,
  added bigint,
  removed bigint,
  elapsed interval,
  outcomes trunkline.outcomes,
  -- Queries of queue_history often name a queue but no account.
  primary key (queue_name, account_id, sampled_at)
);

-- The condition keeps this index from lookups by name, as in queue_statistics.
create index hourly_statistics_sampled_at_idx on trunkline.hourly_statistics (sampled_at)
  where sampled_at > '-infinity';

-- The ids that queues had before a purge or deletion, kept until the history has all their outcomes. Rows change only
-- under the advisory lock of _advance_commit_horizon.
create table trunkline.former_queues (
  queue_id bigint primary key,
  account_id text not null,
  queue_name text not null,
  ended_at timestamptz not null,
  -- The outcomes that are neither in queue_progress nor in count_deltas any more.
  folded trunkline.outcomes,
  -- The totals that the history has. Null until the first sample after ended_at.
  sampled trunkline.outcomes,
  needs_sample boolean not null default true
);

create index former_queues_needs_sample_idx on trunkline.former_queues (queue_id) where needs_sample;

-- The folded sums of count_deltas.dead_letters. The key ends with a version, as that of queue_progress does.
create table trunkline.dead_letter_counts (
  queue_id bigint not null,
  source_name text not null,
  version bigint not null,
  messages bigint not null,
  primary key (queue_id, source_name, version)
) with (
  autovacuum_vacuum_scale_factor = 0,
  autovacuum_vacuum_threshold = 500,
  autovacuum_vacuum_cost_delay = 0
);

-- This reads only the queues that are the target of a redrive policy, or that messages have been moved to.
insert into trunkline.dead_letter_counts (queue_id, source_name, version, messages)
select queue.id, counted.source_name, 0, counted.messages
from (
  select target.id
  from trunkline.queues as source
  join trunkline.queues as target
    on target.account_id = source.account_id and target.name = split_part(source.dead_letter_target_arn, ':', 6)
  union
  select queue_id from trunkline.queue_progress where moved_in > 0
  union
  select queue_id from trunkline.count_deltas where cause = 'moved' and added > 0
) as candidate
join trunkline.queues as queue using (id)
cross join lateral (
  select split_part(message.dead_letter_source_arn, ':', 6) as source_name, count(*) as messages
  from trunkline.messages as message
  where message.queue_id = queue.id and message.dead_letter_source_arn is not null
  group by 1
) as counted;
