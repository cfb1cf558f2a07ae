-- The fast path of _deliver: subscriptions to a standard topic that take every message raw need no routing and no lock
-- order. Stores the messages for those, and returns the other subscriptions. A publish reads them only here, so a
-- concurrent change cannot cause a missed or repeated delivery.
create or replace function trunkline._deliver_unchanged(
  p_topic trunkline.topics,
  p_notifications trunkline.notification[],
  p_has_keys boolean,
  out queue_ids bigint[],
  out remaining trunkline.subscriptions[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_id_seed constant text := trunkline._message_id_seed();
  v_stored bigint := 0;
  v_is_eligible boolean := not p_topic.is_fifo;
  v_largest_bytes integer;
  v_notification trunkline.notification;
  v_message_ids uuid[];
  v_bodies text[];
  v_attributes jsonb[];
  v_trace_headers text[];
  v_group_ids text[];
  v_row record;
  v_authority text := 'owner';
  v_covers_account boolean := true;
begin
  foreach v_notification in array p_notifications loop
    v_is_eligible := v_is_eligible and v_notification.raw_failure is null;
    v_largest_bytes := greatest(v_largest_bytes, v_notification.raw_size_bytes);
    v_bodies := array_append(v_bodies, v_notification.body);
    v_attributes := array_append(v_attributes, v_notification.attributes);
    v_trace_headers := array_append(v_trace_headers, v_notification.trace_header);
    v_group_ids := array_append(v_group_ids, v_notification.group_id);
  end loop;

  for v_row in
    select
      subscription,
      authority,
      case when v_is_eligible and is_raw and filter is null and queue_account_id = p_topic.account_id then (
        select queue from trunkline.queues as queue where queue.account_id = queue_account_id and queue.name = queue_name
      ) end as queue
    from trunkline.subscriptions as subscription
    where topic_id = p_topic.id
  loop
    if (v_row.queue).maximum_message_size_bytes >= v_largest_bytes then
      -- Usually one administrator made all subscriptions, and one check of its grants is enough.
      if v_row.authority <> v_authority then
        v_authority := v_row.authority;
        v_covers_account := trunkline._has_authority(v_authority, p_topic.account_id, '*', p_has_keys);
      end if;
      if v_covers_account and (v_row.queue).policy is null
        or trunkline._has_consent(v_row.queue, p_topic, v_authority, p_has_keys)
      then
        for v_number in 1..cardinality(v_bodies) loop
          v_message_ids[v_number] := trunkline._message_id(v_id_seed, v_stored + v_number);
        end loop;
        v_stored := v_stored + trunkline._store_standard_messages(
          v_row.queue, v_message_ids, v_bodies, null, v_attributes, v_trace_headers, v_group_ids, null
        );
        queue_ids := array_append(queue_ids, (v_row.queue).id);
        continue;
      end if;
    end if;
    remaining := array_append(remaining, v_row.subscription);
  end loop;
end
$$;
