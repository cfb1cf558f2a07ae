-- Deliveries that timed out, the age of the oldest message, and how long messages waited and took.
--
-- Naming trunkline.queues makes the migrator lock it, so that running calls wait before they write a count delta.

-- Histograms of the messages that consumers deleted during a minute or an hour. The three arrays are parallel.
create table trunkline.timing_statistics (
  account_id text not null,
  queue_name text not null,
  -- When timings were last added. It rises, so the key has the latest version first under an old snapshot.
  recorded_at timestamptz not null,
  is_hourly boolean not null,
  buckets smallint[] not null,
  waiting integer[] not null,
  processing integer[] not null,
  primary key (queue_name, account_id, recorded_at)
);

-- Serves _reap_timings. The condition keeps this index from lookups by name, as in queue_statistics.
create index timing_statistics_recorded_at_idx on trunkline.timing_statistics (is_hourly, recorded_at)
  where recorded_at > '-infinity';

-- The seconds that each deleted message waited and was processed, in pairs.
alter table trunkline.count_deltas add column timings real[];

-- The seconds from being due to the first receive in this queue. Null if sent_at and first_received_at tell.
alter table trunkline.messages add column waited real;

-- Timeouts are not an attribute of trunkline.outcomes, because a subscriber could then not apply the previous release's
-- rows. Null is the same as zero.
alter table trunkline.count_deltas add column timed_out integer;
alter table trunkline.queue_progress add column timed_out bigint;
alter table trunkline.queue_statistics add column timed_out bigint;
alter table trunkline.queue_statistics add column timed_out_total bigint;
alter table trunkline.hourly_statistics add column timed_out bigint;

-- No message of the queue has a lower ID, except for dead letters that arrive later.
alter table trunkline.queue_statistics add column first_message_id bigint;
-- The last message ID that was drawn before the commit horizon.
alter table trunkline.commit_horizon add column horizon_message_id bigint;
