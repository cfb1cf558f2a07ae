-- Returns the id of a subscription's dead-letter queue if it can take the notification.
create or replace function trunkline._subscription_dead_letter_queue(
  p_topic trunkline.topics,
  p_account_id text,
  p_name text,
  p_authority text,
  p_has_keys boolean,
  p_notification trunkline.notification,
  p_is_raw boolean
)
returns bigint
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return (
    select queue.id
    from trunkline.queues as queue
    where queue.account_id = p_account_id
      and queue.name = p_name
      and queue.maximum_message_size_bytes >= trunkline._delivery_size(p_notification, p_is_raw)
      and trunkline._has_consent(queue, p_topic, p_authority, p_has_keys)
  );
end
$$;

-- A dead letter keeps its deduplication id, unless other subscriptions use the same queue: it would discard all but one
-- of their copies.
create or replace function trunkline._dead_letter_deduplication_id(p_subscription_id uuid, p_deduplication_id text)
returns text
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  if exists (
    select
    from trunkline.subscriptions as own
    join trunkline.subscriptions as other
      on other.queue_account_id = own.queue_account_id
      and own.dead_letter_queue_name in (other.queue_name, other.dead_letter_queue_name)
    where own.id = p_subscription_id and other.id <> own.id
  ) then
    return encode(sha256(convert_to(p_subscription_id || p_deduplication_id, 'UTF8')), 'hex');
  end if;
  return p_deduplication_id;
end
$$;

-- Raises TQ106 for a failure that no dead-letter queue took, unless p_may_drop.
create or replace function trunkline._record_delivery_failures(
  p_failures trunkline.delivery_failures[],
  p_may_drop boolean
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_dropped trunkline.delivery_failures;
begin
  select * into v_dropped from unnest(p_failures) where dead_letter_queue_name is null and not p_may_drop limit 1;
  if found then
    raise exception 'The topic % cannot deliver to the queue %: %.',
      v_dropped.topic_name,
      v_dropped.queue_name,
      case v_dropped.reason
        when 'queue_missing' then 'the queue does not exist in this database'
        when 'access_denied' then 'access is denied by the policy or grants of the queue'
        when 'too_large' then 'the message is too large for its MaximumMessageSize'
        when 'too_many_attributes' then 'raw delivery allows at most 10 message attributes'
        when 'invalid_characters' then 'the raw message has characters that SQS does not allow'
      end
      using errcode = 'TQ106',
        hint = 'Nothing was published. Fix the cause, unsubscribe, or give the subscription a usable dead-letter queue.';
  end if;
  insert into trunkline.delivery_failures select * from unnest(p_failures);
end
$$;
