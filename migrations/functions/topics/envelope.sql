-- Returns a line of an envelope, or null for a null value. to_json escapes all but two characters that SQS forbids.
create or replace function trunkline._envelope_member(p_name text, p_value text)
returns text
language sql
stable
return '  "' || p_name || '" : ' || replace(
  replace(to_json(p_value)::text, trunkline._noncharacter('fffe'), E'\\ufffe'),
  trunkline._noncharacter('ffff'), E'\\uffff'
) || E',\n';

-- Returns the part of an envelope that follows the subscription id.
create or replace function trunkline._envelope_tail(p_attributes jsonb)
returns text
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return (
    select concat('"', E',\n  "MessageAttributes" : {\n' || string_agg(line, E',\n') || E'\n  }', E'\n}')
    from jsonb_each(p_attributes)
    cross join format(
      '    %s : {"Type":%s,"Value":%s}',
      to_json(key), value -> 'DataType', coalesce(value -> 'StringValue', value -> 'BinaryValue')
    ) as line
  );
end
$$;

-- Returns the notifications with their envelopes, laid out as by SNS. Only AWS can sign one, but parsers require the
-- signature's members, so they hold placeholders. A notification whose attributes are not sent has its tail already.
create or replace function trunkline._with_envelopes(
  p_topic trunkline.topics,
  p_notifications trunkline.notification[],
  p_base_url text,
  p_now timestamptz
)
returns trunkline.notification[]
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_no_url constant text := 'https://trunkline.invalid';
  v_arn constant text := trunkline._topic_arn(p_topic.account_id, p_topic.name);
  v_url constant text := rtrim(coalesce(p_base_url, v_no_url), '/') || '/?Action=Unsubscribe&SubscriptionArn=' || v_arn;
  v_region constant text := split_part(v_arn, ':', 4);
  -- The .NET SDK parses an envelope only if this is a .pem file on an SNS host, with a region of 3 or more characters.
  v_certificate_url constant text := 'https://sns.' || case when length(v_region) < 3 then 'us-east-1' else v_region end
    || '.amazonaws.com/SimpleNotificationService-unsigned.pem';
  v_shared constant text := concat(
    trunkline._envelope_member('Timestamp', trunkline._iso_time(p_now)),
    case when not p_topic.is_fifo then
      trunkline._envelope_member('SignatureVersion', coalesce(p_topic.attributes ->> 'SignatureVersion', '1'))
        || trunkline._envelope_member('Signature', 'UNSIGNED')
        || trunkline._envelope_member('SigningCertURL', v_certificate_url)
    end,
    rtrim(trunkline._envelope_member('UnsubscribeURL', v_url || ':'), E'",\n')
  );
  v_notification trunkline.notification;
  v_results trunkline.notification[];
begin
  foreach v_notification in array p_notifications loop
    v_notification.envelope_head := concat(
      E'{\n',
      trunkline._envelope_member('Type', 'Notification'),
      trunkline._envelope_member('MessageId', v_notification.message_id::text),
      trunkline._envelope_member('SequenceNumber', v_notification.sequence_number),
      trunkline._envelope_member('TopicArn', v_arn),
      trunkline._envelope_member('Subject', v_notification.subject),
      trunkline._envelope_member('Message', v_notification.body),
      v_shared
    );
    v_notification.envelope_tail :=
      coalesce(v_notification.envelope_tail, trunkline._envelope_tail(v_notification.filter_attributes));
    v_results := array_append(v_results, v_notification);
  end loop;
  return v_results;
end
$$;
