-- Sets sequences that are behind the ids in their tables, as they are in a copy by logical replication. Otherwise new
-- messages would come before earlier ones of their group, new queues would get the ids of purged ones, and new count
-- deltas would never be folded. Returns whether a sequence was behind.
--
-- A few look-ups show whether a sequence is behind. Only then it reads whole tables.
create or replace function trunkline._catch_up_sequences()
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_horizon trunkline.commit_horizon;
  v_queues_last_id bigint := greatest(
    (select max(queue.id) from trunkline.queues as queue),
    (select max(tombstone.queue_id) from trunkline.queue_tombstones as tombstone),
    (select max(message.queue_id) from trunkline.messages as message),
    (select max(progress.queue_id) from trunkline.queue_progress as progress),
    0
  );
  v_messages_last_id bigint;
  v_deltas_last_id bigint;
begin
  select * into v_horizon from trunkline.commit_horizon as horizon order by horizon.version desc limit 1;
  if v_queues_last_id <= (select last_value - (not is_called)::integer from trunkline.queues_id_seq)
    and v_horizon.messages_last_id <= (select last_value - (not is_called)::integer from trunkline.messages_id_seq)
    and v_horizon.candidate_delta_id <= (
      select last_value - (not is_called)::integer from trunkline.count_deltas_id_seq
    )
  then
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
    v_queues_last_id, (select max(sample.queue_id) from trunkline.queue_statistics as sample)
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
