-- Stores and removes staged rows of one destination. Returns false and keeps them if the destination no longer has this
-- ID. A purge gives the queue a new, higher ID. The caller then stores these rows last, which keeps the locks in order.
create or replace function trunkline._store_staged_batch(p_destination_id bigint, p_tids tid[])
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_found record;
  -- An assignment is cheaper than `perform`.
  v_ignored text;
begin
  if abs(p_destination_id) > trunkline._max_local_destination() then
    v_ignored := trunkline._store_on_node(p_tids);
    return true;
  elsif p_destination_id < 0 then
    select topic into v_found from trunkline.topics as topic where id = p_destination_id;
  else
    select queue into v_found from trunkline.queues as queue where id = p_destination_id;
  end if;
  if not found then
    return false;
  elsif p_destination_id < 0 then
    v_ignored := trunkline._publish_staged_batch(v_found.topic, p_tids);
  else
    v_ignored := trunkline._send_staged_batch(v_found.queue, p_tids);
  end if;
  return true;
end
$$;

create or replace function trunkline._send_staged_batch(p_queue trunkline.queues, p_tids tid[])
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_taken record;
  v_batch trunkline.message_batch;
  v_sent record;
begin
  -- The aggregates keep the order of the subquery.
  with taken as (delete from trunkline.staged_messages where ctid = any (p_tids) returning *)
  select trunkline._message_batch(
    array_agg(body),
    p_message_ids => array_fill(gen_random_uuid(), array[cardinality(p_tids)]),
    p_delays_seconds => array_agg(delay_seconds),
    p_attributes => array_agg(attributes),
    p_group_ids => array_agg(group_id),
    p_deduplication_ids => array_agg(trunkline._staged_deduplication_id(p_queue.is_fifo, deduplication_id)),
    p_trace_headers => array_agg(trace_header)
  ) as batch
  into v_taken
  from (select * from taken order by coalesce(published_id, id), id) as ordered;
  v_batch := v_taken.batch;
  if not p_queue.is_fifo then
    v_sent := trunkline._send_to_queue(p_queue, v_batch);
    return;
  elsif cardinality(p_tids) = 1 then
    v_sent := trunkline._try_add_fifo_message(
      p_queue, v_batch.bodies[1], v_batch.attributes[1], v_batch.group_ids[1], v_batch.deduplication_ids[1],
      v_batch.trace_headers[1]
    );
    if v_sent.id is not null then
      return;
    end if;
  end if;
  v_sent := trunkline._add_fifo_messages(p_queue, v_batch);
end
$$;

create or replace function trunkline._publish_staged_batch(p_topic trunkline.topics, p_tids tid[])
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_hashagg = off
as $$
declare
  v_ids bigint[];
  v_notifications trunkline.notification[];
  v_sequenced record;
begin
  with taken as (delete from trunkline.staged_messages where ctid = any (p_tids) returning *)
  select array_agg(id), array_agg(trunkline._accept_notification(
    p_topic, body, subject, attributes, group_id, trunkline._staged_deduplication_id(p_topic.is_fifo, deduplication_id),
    trace_header, structure
  ))
  into v_ids, v_notifications
  from (select * from taken order by id) as ordered;
  if p_topic.is_fifo then
    v_sequenced := trunkline._sequence_notifications(p_topic, v_notifications, null);
    -- A duplicate has got the message ID of its original.
    v_ids := array(
      select id
      from (select unnest(v_ids) as id, unnest(v_notifications) as own, unnest(v_sequenced.message_ids) as message_id) as given
      where (own).message_id = message_id
    );
    v_notifications := v_sequenced.fresh;
  end if;
  if v_notifications is not null then
    perform trunkline._deliver(p_topic, v_notifications, false, null, null, clock_timestamp(), v_ids);
  end if;
end
$$;
