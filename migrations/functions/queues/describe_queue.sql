-- Returns a queue's attributes by their SQS names, without the message counts. Those that are not set are null.
create or replace function trunkline._queue_attributes(p_queue trunkline.queues, p_region text)
returns jsonb
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return jsonb_build_object(
    'QueueArn', trunkline._queue_arn(p_queue.account_id, p_queue.name, p_region),
    'CreatedTimestamp', floor(extract(epoch from p_queue.created_at))::bigint::text,
    'LastModifiedTimestamp', floor(extract(epoch from p_queue.modified_at))::bigint::text,
    'VisibilityTimeout', p_queue.visibility_timeout_seconds::text,
    'DelaySeconds', p_queue.delay_seconds::text,
    'MaximumMessageSize', p_queue.maximum_message_size_bytes::text,
    'MessageRetentionPeriod', p_queue.message_retention_seconds::text,
    'ReceiveMessageWaitTimeSeconds', p_queue.receive_wait_seconds::text,
    'SqsManagedSseEnabled', p_queue.is_sse_managed::text,
    'Policy', p_queue.policy,
    'RedrivePolicy', case when p_queue.dead_letter_target_arn is not null then
      format(
        '{"deadLetterTargetArn":%s,"maxReceiveCount":%s}',
        to_json(p_queue.dead_letter_target_arn), p_queue.max_receive_count
      )
    end,
    'RedriveAllowPolicy', p_queue.redrive_allow_policy,
    'KmsMasterKeyId', p_queue.kms_master_key_id,
    'KmsDataKeyReusePeriodSeconds', case when p_queue.kms_master_key_id is not null then
      coalesce(p_queue.kms_data_key_reuse_seconds, 300)::text
    end,
    'FifoQueue', case when p_queue.is_fifo then 'true' end,
    'ContentBasedDeduplication', case when p_queue.is_fifo then p_queue.content_based_deduplication::text end,
    'DeduplicationScope', case when p_queue.is_fifo then p_queue.deduplication_scope end,
    'FifoThroughputLimit', case when p_queue.is_fifo then p_queue.fifo_throughput_limit end
  );
end
$$;

-- Returns those attributes of a queue whose SQS names were given, as texts. 'All' stands for all of them. Attributes
-- without a value are left out. Messages are only counted when a count was asked for.
--
-- Raises TQ001 when the queue is gone, TQ010 (InvalidAttributeName) for a name that no queue has.
create or replace function trunkline._describe_queue(
  p_queue_id bigint,
  p_region text,
  p_names text[],
  p_now timestamptz default null
)
returns jsonb
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue trunkline.queues := trunkline._require_queue(p_queue_id);
  v_counts constant text[] := array[
    'ApproximateNumberOfMessages', 'ApproximateNumberOfMessagesNotVisible', 'ApproximateNumberOfMessagesDelayed'
  ];
  v_attributes jsonb;
  v_unknown text;
begin
  v_queue := jsonb_populate_record(v_queue, v_queue.home_columns);
  v_attributes := trunkline._queue_attributes(v_queue, p_region);

  select asked.name into v_unknown
  from unnest(p_names) with ordinality as asked (name, ordinality)
  where not v_attributes ? asked.name and asked.name <> all (v_counts || 'All'::text)
  order by asked.ordinality
  limit 1;
  if found then
    raise exception 'Unknown Attribute %.', left(v_unknown, 100)
      using errcode = 'TQ010', constraint = 'unknown_attribute';
  end if;

  if p_names && (v_counts || 'All'::text) then
    select v_attributes
      || jsonb_object(v_counts, array[counts.visible, counts.in_flight, counts.delayed]::text[])
    into v_attributes
    from trunkline._queue_counts(p_queue_id, p_now) as counts;
  end if;
  return (
    select coalesce(jsonb_object_agg(attribute.name, attribute.value), '{}')
    from jsonb_each_text(v_attributes) as attribute (name, value)
    where attribute.value is not null and ('All' = any (p_names) or attribute.name = any (p_names))
  );
end
$$;
