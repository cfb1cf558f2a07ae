-- Returns the filter documents of the notifications, with everything that these subscriptions' filters read.
create or replace function trunkline._filter_documents(
  p_notifications trunkline.notification[],
  p_subscriptions trunkline.subscriptions[]
)
returns jsonb
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_body_keys text[];
  v_has_cidr boolean;
begin
  select array_agg(distinct key) filter (where key is not null), bool_or(subscription.filter_has_cidr)
  into v_body_keys, v_has_cidr
  from unnest(p_subscriptions) as subscription
  left join unnest(subscription.filter_body_keys) as key on true;
  return (
    select jsonb_agg(trunkline._filter_document(ordinality, body, filter_attributes, v_body_keys, v_has_cidr))
    from unnest(p_notifications) with ordinality
  );
end
$$;

-- Inlined into the calling statement.
create or replace function trunkline._delivery_size(p_notification trunkline.notification, p_is_raw boolean)
returns integer
language sql
immutable
return case
  when p_is_raw and (p_notification).raw_failure is null then (p_notification).raw_size_bytes
  else octet_length((p_notification).envelope_head) + 36 + octet_length((p_notification).envelope_tail)
end;

-- Stores each notification in the queue of every matching subscription, or else in its dead-letter queue. If neither
-- can take it, raises TQ106 unless p_may_drop. Returns the failed deliveries, and the queues that got messages.
create or replace function trunkline._deliver(
  p_topic trunkline.topics,
  p_notifications trunkline.notification[],
  p_may_drop boolean,
  p_has_keys boolean,
  p_base_url text,
  p_now timestamptz,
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
  v_documents jsonb;
  v_all_numbers integer[];
  v_bytes bigint := 0;
  v_target record;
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
    and not trunkline._has_authority(v_account_authority, p_topic.account_id, '*', p_has_keys)
  then
    v_account_authority := null;
  end if;
  for v_number in 1..cardinality(p_notifications) loop
    v_all_numbers[v_number] := v_number;
    v_bytes := v_bytes + p_notifications[v_number].raw_size_bytes + 1024;
    v_needs_envelopes := v_needs_envelopes or p_notifications[v_number].raw_failure is not null;
  end loop;
  if v_has_filters then
    v_documents := trunkline._filter_documents(p_notifications, v_subscriptions);
  end if;
  if v_needs_envelopes then
    p_notifications := trunkline._with_envelopes(p_topic, p_notifications, p_base_url, p_now);
  end if;

  -- One row for each FIFO or noisy queue, in lock order. Other queues share rows of about 16 MB, and so an INSERT.
  -- `offset 0` keeps the planner from repeating a step's expressions.
  for v_target in
    with matched as (
      select
        subscription.id,
        subscription.ordinality,
        subscription.queue_account_id,
        subscription.queue_name,
        subscription.is_raw,
        subscription.dead_letter_queue_name,
        subscription.dead_letter_authority,
        queue.id as queue_id,
        queue.size_limit,
        case when queue.id is null then 'queue_missing' else queue.refusal end as refusal,
        unnest(case
          when subscription.filter is null then v_all_numbers
          else array(select jsonb_path_query(v_documents, subscription.filter)::integer)
        end) as number
      from unnest(v_subscriptions) with ordinality as subscription
      left join lateral (
        select
          queue.id,
          queue.maximum_message_size_bytes as size_limit,
          case
            when (subscription.authority, queue.account_id) = (v_account_authority, p_topic.account_id)
              and queue.policy is null then null
            else trunkline._queue_refusal(queue, p_topic, subscription.authority, p_has_keys)
          end as refusal
        from trunkline.queues as queue
        where queue.account_id = subscription.queue_account_id and queue.name = subscription.queue_name
        offset 0
      ) as queue on true
      where subscription.filter is null or v_documents @? subscription.filter
    ),
    checked as (
      select
        matched.*,
        coalesce(
          refusal,
          case when is_raw then p_notifications[number].raw_failure end,
          case when trunkline._delivery_size(p_notifications[number], is_raw) > size_limit then 'too_large' end
        ) as reason
      from matched
      offset 0
    ),
    routed as (
      select
        id, ordinality, queue_account_id, queue_name, dead_letter_queue_name, number, reason,
        -- If no queue can take the raw form, the dead-letter queue gets the envelope.
        is_raw and p_notifications[number].raw_failure is null as is_raw,
        case when reason is null then queue_id else trunkline._subscription_dead_letter_queue(
          p_topic, queue_account_id, dead_letter_queue_name, dead_letter_authority, p_has_keys,
          p_notifications[number], is_raw
        ) end as target_id
      from checked
      offset 0
    ),
    batched as (
      select routed.*, target.*
      from routed
      left join lateral (
        select
          queue.delay_seconds::bigint,
          case
            when queue.is_fifo or queue.has_noisy_groups then queue.id
            else -1 - ordinality * v_bytes / 16000000
          end as batch
        from trunkline.queues as queue
        where queue.id = target_id
        offset 0
      ) as target on true
      order by batch, number
    )
    -- The aggregates keep the order of `batched`.
    select
      (select queue from trunkline.queues as queue where queue.id = batch) as queue,
      array_agg(target_id) as queue_ids,
      array_agg(delay_seconds) as delays_seconds,
      array_agg(queue_account_id) as sender_ids,
      array_agg(gen_random_uuid()) as message_ids,
      array_agg(case
        when is_raw then p_notifications[number].body
        else p_notifications[number].envelope_head || id || p_notifications[number].envelope_tail
      end) filter (where target_id is not null) as bodies,
      array_agg(case when is_raw then p_notifications[number].attributes end) as attributes,
      array_agg(p_notifications[number].group_id) as group_ids,
      array_agg(case
        when reason is null then p_notifications[number].deduplication_id
        else trunkline._dead_letter_deduplication_id(id, p_notifications[number].deduplication_id)
      end) filter (where p_topic.is_fifo) as deduplication_ids,
      array_agg(p_notifications[number].trace_header) as trace_headers,
      array_agg(row(
        p_now, p_topic.account_id, p_topic.name, id, queue_account_id, queue_name, p_notifications[number].message_id,
        reason, case when target_id is not null then dead_letter_queue_name end
      )::trunkline.delivery_failures) filter (where reason is not null) as failures
    from batched
    group by batch
    order by batch
  loop
    v_failures := v_failures || v_target.failures;
    continue when v_target.bodies is null;
    if (v_target.queue).is_fifo then
      perform trunkline._store_messages(
        v_target.queue, v_target.bodies, null, v_target.attributes, v_target.group_ids, v_target.deduplication_ids,
        v_target.trace_headers
      );
    else
      v_ignored := trunkline._store_standard_messages(
        v_target.queue, v_target.message_ids, v_target.bodies, v_target.delays_seconds, v_target.attributes,
        v_target.trace_headers, case when not p_topic.is_fifo then v_target.group_ids end, v_target.sender_ids, null,
        v_target.queue_ids
      );
    end if;
    queue_ids := queue_ids || array(select distinct unnest(v_target.queue_ids));
  end loop;

  if v_failures is not null then
    perform trunkline._record_delivery_failures(v_failures, p_may_drop);
    failures := to_jsonb(v_failures);
  end if;
end
$$;
