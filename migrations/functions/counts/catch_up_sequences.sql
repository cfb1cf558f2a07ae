-- Sets sequences that are behind the ids in their tables, as they are in a copy by logical replication. Otherwise new
-- messages would come before earlier ones of their group, new queues would get the ids of purged ones, and new count
-- deltas would never be folded. Returns whether a sequence was behind.
--
-- One look-up per queue shows whether a sequence is behind. Only then it reads whole tables.
create or replace function trunkline._catch_up_sequences()
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_horizon trunkline.commit_horizon;
  v_queues_last_id bigint;
  v_messages_last_id bigint;
  v_deltas_last_id bigint;
begin
  -- The sequences are read after the statement's snapshot is taken, so no concurrent send can seem to be ahead of them.
  -- Looking only above a sequence's value avoids the dead rows below it.
  if not exists (
    with drawn as materialized (
      select
        (select last_value - (not is_called)::integer from trunkline.queues_id_seq) as queue_id,
        (select last_value - (not is_called)::integer from trunkline.messages_id_seq) as message_id,
        (select last_value - (not is_called)::integer from trunkline.count_deltas_id_seq) as delta_id
    )
    select
    from drawn
    where exists (select from trunkline.queues as queue where queue.id > drawn.queue_id)
      or exists (select from trunkline.queue_tombstones as tombstone where tombstone.queue_id > drawn.queue_id)
      or exists (select from trunkline.former_queues as former where former.queue_id > drawn.queue_id)
      or exists (select from trunkline.messages as message where message.queue_id > drawn.queue_id)
      or exists (select from trunkline.queue_progress as progress where progress.queue_id > drawn.queue_id)
      or exists (select from trunkline.count_deltas as delta where delta.id > drawn.delta_id)
      or (
        select horizon.messages_last_id > drawn.message_id or horizon.candidate_delta_id > drawn.delta_id
        from trunkline.commit_horizon as horizon
        order by horizon.version desc
        limit 1
      )
      or exists (
        select
        from trunkline.queues as queue
        cross join lateral (
          select
          from trunkline.messages as message
          where message.queue_id = queue.id and message.id > drawn.message_id
          limit 1
        ) as ahead
      )
  ) then
    return false;
  end if;

  -- One server at a time, and none that folds meanwhile. The transaction has its id before its deltas have theirs.
  perform pg_advisory_xact_lock(hashtext('trunkline'), hashtext('advance commit horizon'));
  perform pg_current_xact_id();
  select * into v_horizon from trunkline.commit_horizon as horizon order by horizon.version desc limit 1;
  v_messages_last_id := greatest(
    v_horizon.messages_last_id,
    (select max(message.id) from trunkline.messages as message),
    (select max(entry.id) from trunkline.archive_entries as entry),
    (select max(known.head_id) from trunkline.message_groups as known),
    (select max(known.id) from trunkline.deduplications as known)
  );
  v_deltas_last_id := greatest(
    v_horizon.candidate_delta_id,
    (select max(delta.id) from trunkline.count_deltas as delta)
  );
  v_queues_last_id := greatest(
    (select max(queue.id) from trunkline.queues as queue),
    (select max(tombstone.queue_id) from trunkline.queue_tombstones as tombstone),
    (select max(former.queue_id) from trunkline.former_queues as former),
    (select max(message.queue_id) from trunkline.messages as message),
    (select max(progress.queue_id) from trunkline.queue_progress as progress),
    (select max(sample.queue_id) from trunkline.queue_statistics as sample)
  );
  perform setval('trunkline.queues_id_seq', v_queues_last_id)
  from trunkline.queues_id_seq as present
  where present.last_value - (not present.is_called)::integer < v_queues_last_id;
  perform setval('trunkline.messages_id_seq', v_messages_last_id)
  from trunkline.messages_id_seq as present
  where present.last_value - (not present.is_called)::integer < v_messages_last_id;
  perform setval('trunkline.count_deltas_id_seq', v_deltas_last_id)
  from trunkline.count_deltas_id_seq as present
  where present.last_value - (not present.is_called)::integer < v_deltas_last_id;

  -- Deltas that got too low a number since then would be neither counted nor folded.
  update trunkline.count_deltas as delta
  set id = nextval('trunkline.count_deltas_id_seq')
  where delta.id <= v_horizon.horizon_delta_id;
  return true;
end
$$;
