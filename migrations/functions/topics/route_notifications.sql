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
    -- See _merge_objects for why this is not jsonb_agg.
    select to_jsonb(array_agg(case
      -- Too small for _limit_filter_cost to count anything.
      when pg_column_size(document) <= 2000 then document
      else trunkline._limit_filter_cost(document, array(select filter from unnest(p_subscriptions)))
    end))
    from (
      select trunkline._filter_document(ordinality, body, filter_attributes, v_body_keys, v_has_cidr) as document
      from unnest(p_notifications) with ordinality
      offset 0
    ) as built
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

-- Decides where each notification goes: to the queue of every matching subscription, or else to its dead-letter queue.
-- Returns a row for each FIFO or noisy queue, in lock order. Other queues share rows, and so an INSERT, of about 4 MB.
--
-- The arrays have an element per delivery. They hold no bodies, because the caller's loop prefetches rows. Failed
-- deliveries that no queue takes are in a last row, whose numbers are null.
create or replace function trunkline._route_notifications(
  p_topic trunkline.topics,
  p_notifications trunkline.notification[],
  p_subscriptions trunkline.subscriptions[],
  p_has_filters boolean,
  p_account_authority text,
  p_has_keys boolean,
  p_now timestamptz
)
returns table (
  batch_queue trunkline.queues,
  numbers integer[],
  subscription_ids uuid[],
  are_raw boolean[],
  are_dead_letters boolean[],
  queue_ids bigint[],
  delays_seconds bigint[],
  sender_ids text[],
  failures trunkline.delivery_failures[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_documents jsonb;
  v_all_numbers integer[];
  v_bytes bigint := 0;
begin
  for v_number in 1..cardinality(p_notifications) loop
    v_all_numbers[v_number] := v_number;
    v_bytes := v_bytes + 512
      + greatest(p_notifications[v_number].raw_size_bytes, trunkline._delivery_size(p_notifications[v_number], false));
  end loop;
  if p_has_filters then
    v_documents := trunkline._filter_documents(p_notifications, p_subscriptions);
  end if;

  -- Unlike a cursor, RETURN QUERY subscripts arrays in constant time. `offset 0` keeps the planner from repeating a
  -- step's expressions.
  return query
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
    from unnest(p_subscriptions) with ordinality as subscription
    left join lateral (
      select
        queue.id,
        queue.maximum_message_size_bytes as size_limit,
        case
          when (subscription.authority, queue.account_id) = (p_account_authority, p_topic.account_id)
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
          when queue.is_fifo or queue.has_noisy_groups or queue.max_in_flight_per_group is not null then queue.id
          else -1 - ordinality * v_bytes / 4000000
        end as batch
      from trunkline.queues as queue
      where queue.id = target_id
      offset 0
    ) as target on true
    order by batch, number
  )
  -- The aggregates keep the order of `batched`.
  select
    (select queue from trunkline.queues as queue where queue.id = batch),
    array_agg(number) filter (where target_id is not null),
    array_agg(id),
    array_agg(is_raw),
    array_agg(reason is not null),
    array_agg(target_id),
    array_agg(delay_seconds),
    array_agg(queue_account_id),
    array_agg(row(
      p_now, p_topic.account_id, p_topic.name, id, queue_account_id, queue_name, p_notifications[number].message_id,
      reason, case when target_id is not null then dead_letter_queue_name end
    )::trunkline.delivery_failures) filter (where reason is not null)
  from batched
  group by batch
  order by batch;
end
$$;
