-- Returns a queue that stands in for a topic in the code for send locks and deduplication.
create or replace function trunkline._topic_as_queue(p_topic trunkline.topics)
returns trunkline.queues
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_stand_in trunkline.queues;
begin
  v_stand_in.id := p_topic.id;
  v_stand_in.deduplication_scope :=
    case p_topic.attributes ->> 'FifoThroughputScope' when 'MessageGroup' then 'messageGroup' else 'queue' end;
  v_stand_in.has_changed_deduplication_scope := p_topic.has_changed_deduplication_scope;
  return v_stand_in;
end
$$;

-- Numbers the messages of a FIFO topic, and returns those that are not duplicates in `fresh`. A group's send lock is held
-- until commit, so every subscriber gets the group in the same order.
create or replace function trunkline._sequence_notifications(
  p_topic trunkline.topics,
  p_notifications trunkline.notification[],
  p_now timestamptz,
  out message_ids uuid[],
  out sequence_numbers text[],
  out fresh trunkline.notification[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_group_ids constant text[] := array(select group_id from unnest(p_notifications));
  v_claimed record;
  v_notification trunkline.notification;
begin
  perform trunkline._take_send_locks(p_topic.id, v_group_ids, false);
  v_claimed := trunkline._deduplicate(
    trunkline._topic_as_queue(p_topic),
    array(select deduplication_id from unnest(p_notifications)),
    v_group_ids,
    array(select message_id from unnest(p_notifications)),
    array(select nextval('trunkline.messages_id_seq') from unnest(v_group_ids)),
    coalesce(p_now, clock_timestamp())
  );
  message_ids := v_claimed.message_ids;
  for v_number in 1..cardinality(p_notifications) loop
    v_notification := p_notifications[v_number];
    v_notification.sequence_number := trunkline._sequence_number(v_claimed.ids[v_number]);
    sequence_numbers := array_append(sequence_numbers, v_notification.sequence_number);
    if v_claimed.is_first[v_number] then
      fresh := array_append(fresh, v_notification);
    end if;
  end loop;
end
$$;

-- Validates and publishes messages, all or none, and returns their ids in order. See _deliver for the other results.
--
-- Only FIFO topics take locks: the topic's groups, its deduplication ids, then each queue's in the order of queue ids.
-- With p_is_autocommit, a wait for one raises 55P03.
create or replace function trunkline._publish(
  p_topic trunkline.topics,
  p_messages text[],
  p_subjects text[],
  p_attributes jsonb[],
  p_group_ids text[],
  p_deduplication_ids text[],
  p_trace_headers text[],
  p_structures text[],
  p_is_autocommit boolean default false,
  p_has_keys boolean default null,
  p_base_url text default null,
  p_now timestamptz default null,
  out message_ids uuid[],
  out sequence_numbers text[],
  out failures jsonb,
  out queue_ids bigint[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_hashagg = off
as $$
declare
  v_notification trunkline.notification;
  v_notifications trunkline.notification[] := array(
    select trunkline._accept_notification(
      p_topic, unnest(p_messages), unnest(p_subjects), unnest(p_attributes), unnest(p_group_ids),
      unnest(p_deduplication_ids), unnest(p_trace_headers), unnest(p_structures)
    )
  );
  v_delivered record;
begin
  if p_topic.is_fifo then
    perform trunkline._limit_lock_waits() where p_is_autocommit;
    select * into message_ids, sequence_numbers, v_notifications
    from trunkline._sequence_notifications(p_topic, v_notifications, p_now);
  else
    foreach v_notification in array v_notifications loop
      message_ids := array_append(message_ids, v_notification.message_id);
    end loop;
  end if;
  if coalesce(cardinality(v_notifications), 0) = 0 then
    return;
  end if;

  v_delivered := trunkline._deliver(
    p_topic, v_notifications, p_is_autocommit, p_has_keys, p_base_url, coalesce(p_now, clock_timestamp())
  );
  failures := v_delivered.failures;
  queue_ids := v_delivered.queue_ids;
end
$$;
