-- Stores each notification in the queue of every matching subscription, or else in its dead-letter queue. If neither
-- can take it, raises TQ106 unless p_may_drop. Returns the failed deliveries, and the queues that got messages.
--
-- With p_staged_ids, the IDs of the notifications in staged_messages, the copies for FIFO queues are staged too. The commit
-- then stores them with the transaction's other messages for those queues.
create or replace function trunkline._deliver(
  p_topic trunkline.topics,
  p_notifications trunkline.notification[],
  p_may_drop boolean,
  p_has_keys boolean,
  p_base_url text,
  p_now timestamptz,
  p_staged_ids bigint[] default null,
  out failures jsonb,
  out queue_ids bigint[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_subscriptions trunkline.subscriptions[];
  v_account_authority text;
  v_has_filters boolean;
  v_needs_envelopes boolean;
  v_target record;
  v_ids bigint[];
  v_copies trunkline.message_batch;
  v_failures trunkline.delivery_failures[];
  v_ignored bigint;
begin
  -- Read once, so that a concurrent change cannot need a filter document or an envelope that was not prepared.
  select array_agg(subscription), bool_or(filter is not null), bool_or(not is_raw), max(nullif(authority, 'owner'))
  into v_subscriptions, v_has_filters, v_needs_envelopes, v_account_authority
  from trunkline.subscriptions as subscription
  where topic_id = p_topic.id;
  -- Usually one administrator made all subscriptions, and one check of its grants is enough.
  if v_account_authority is not null
    and not trunkline._has_authority(v_account_authority, p_topic.account_id, '*')
  then
    v_account_authority := null;
  end if;
  for v_number in 1..cardinality(p_notifications) loop
    v_needs_envelopes := v_needs_envelopes or p_notifications[v_number].raw_failure is not null;
  end loop;
  if v_needs_envelopes then
    p_notifications := trunkline._with_envelopes(p_topic, p_notifications, p_base_url, p_now);
  end if;

  for v_target in
    select * from trunkline._route_notifications(
      p_topic, p_notifications, v_subscriptions, v_has_filters, v_account_authority, p_has_keys, p_now
    )
  loop
    v_failures := v_failures || v_target.failures;
    continue when v_target.numbers is null;
    -- A FIFO queue numbers its messages itself, under its locks.
    v_ids := null;
    if (v_target.batch_queue).is_fifo is not true then
      for v_number in 1..cardinality(v_target.numbers) loop
        v_ids[v_number] := nextval('trunkline.messages_id_seq');
      end loop;
    end if;
    v_copies := (
      select trunkline._message_batch(
        array_agg(case
          when is_raw then p_notifications[number].body
          else p_notifications[number].envelope_head || id || p_notifications[number].envelope_tail
        end),
        p_message_ids => array_agg(
          case when row_id is null then random_id else trunkline._message_id(random_id, queue_id, row_id) end
        ),
        p_delays_seconds => v_target.delays_seconds,
        p_attributes => array_agg(case
          when is_raw then p_notifications[number].attributes
          -- Receives do not look into envelopes.
          when p_notifications[number].filter_attributes ? 'Trunkline.Priority' then jsonb_build_object(
            'Trunkline.Priority', p_notifications[number].filter_attributes -> 'Trunkline.Priority'
          )
        end),
        p_group_ids => array_agg(p_notifications[number].group_id)
          filter (where not p_topic.is_fifo or (v_target.batch_queue).is_fifo),
        p_deduplication_ids => array_agg(case
          when is_dead_letter then trunkline._dead_letter_deduplication_id(id, p_notifications[number].deduplication_id)
          else p_notifications[number].deduplication_id
        end) filter (where (v_target.batch_queue).is_fifo),
        p_trace_headers => array_agg(p_notifications[number].trace_header),
        p_sender_ids => v_target.sender_ids
      )
      from (
        select
          unnest(v_target.numbers) as number,
          unnest(v_target.queue_ids) as queue_id,
          unnest(v_ids) as row_id,
          gen_random_uuid() as random_id,
          unnest(v_target.subscription_ids) as id,
          unnest(v_target.are_raw) as is_raw,
          unnest(v_target.are_dead_letters) as is_dead_letter
      ) as delivery
    );
    if (v_target.batch_queue).is_fifo and p_staged_ids is not null then
      insert into trunkline.staged_messages (
        published_id, is_for_topic, account_id, name, group_id, deduplication_id, trace_header, attributes, body
      )
      select
        p_staged_ids[unnest(v_target.numbers)], false, (v_target.batch_queue).account_id, (v_target.batch_queue).name,
        unnest(v_copies.group_ids), unnest(v_copies.deduplication_ids), unnest(v_copies.trace_headers),
        unnest(v_copies.attributes), unnest(v_copies.bodies);
    elsif (v_target.batch_queue).is_fifo then
      perform trunkline._add_fifo_messages(v_target.batch_queue, v_copies);
    else
      v_ignored := trunkline._insert_messages(v_target.batch_queue, v_copies, null, v_ids, v_target.queue_ids);
    end if;
    queue_ids := queue_ids || array(select distinct unnest(v_target.queue_ids));
  end loop;

  if v_failures is not null then
    perform trunkline._record_delivery_failures(v_failures, p_may_drop);
    failures := to_jsonb(v_failures);
  end if;
end
$$;
