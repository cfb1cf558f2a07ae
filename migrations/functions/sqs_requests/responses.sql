-- Raises an SQS error that has no SQLSTATE of its own. Its name reaches _error_response as the error's detail.
create or replace function trunkline._refuse_request(p_error_name text, p_message text)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  raise exception using errcode = 'TQ012', message = p_message, detail = p_error_name;
end
$$;

-- Returns the HTTP response to an error of validation, with the codes of src/sqs/error-catalogue.ts.
create or replace function trunkline._error_response(p_sqlstate text, p_message text, p_detail text, p_hint text)
returns table (status integer, query_error text, body text)
language sql
stable
begin atomic
  select
    known.status,
    coalesce('AWS.SimpleQueueService.' || known.legacy_code, known.name) || ';Sender',
    json_build_object(
      '__type', coalesce('com.amazon.coral.service#' || known.coral_type, 'com.amazonaws.sqs#' || known.name),
      'message', concat_ws(' ', p_message, nullif(p_hint, ''))
    )::text
  from (values
    ('AccessDenied', '42501', 403, 'AccessDeniedException', null),
    ('BatchEntryIdsNotDistinct', null, 400, null, 'BatchEntryIdsNotDistinct'),
    ('BatchRequestTooLong', null, 400, null, 'BatchRequestTooLong'),
    ('EmptyBatchRequest', null, 400, null, 'EmptyBatchRequest'),
    ('EmptyValue', null, 400, null, null),
    ('InvalidAddress', null, 404, null, null),
    ('InvalidBatchEntryId', null, 400, null, 'InvalidBatchEntryId'),
    ('InvalidMessageContents', 'TQ014', 400, null, null),
    ('InvalidParameterValue', 'TQ012', 400, 'InvalidParameterValueException', null),
    ('MalformedInput', null, 400, 'SerializationException', null),
    ('MissingParameter', 'TQ013', 400, 'MissingRequiredParameterException', null),
    ('QueueDoesNotExist', 'TQ001', 400, null, 'NonExistentQueue'),
    ('TooManyEntriesInBatchRequest', null, 400, null, 'TooManyEntriesInBatchRequest'),
    ('UnsupportedOperation', 'TQ015', 400, null, 'UnsupportedOperation')
  ) as known (name, sqlstate, status, coral_type, legacy_code)
  where case
    -- These are values that cannot be decoded: a delay that is not an integer, or a binary attribute.
    when p_sqlstate like '22%' or p_message like '% is not valid base64.' then known.name = 'MalformedInput'
    when p_sqlstate = 'TQ012' and p_detail ~ '^[A-Za-z]+$' then known.name = p_detail
    else known.sqlstate = p_sqlstate
  end;
end;

-- Returns the members of the JSON result for a message that was sent. None of the values needs escaping.
create or replace function trunkline._send_result(p_message jsonb, p_message_id uuid, p_sequence_number text)
returns text
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_result text := concat(
    '"MessageId":"', p_message_id, '","SequenceNumber":"' || p_sequence_number,
    '","MD5OfMessageBody":"', md5(convert_to(p_message ->> 'MessageBody', 'UTF8')), '"'
  );
begin
  if p_message -> 'MessageAttributes' <> '{}' then
    v_result := format(
      '%s,"MD5OfMessageAttributes":"%s"', v_result, trunkline._message_attributes_md5(p_message -> 'MessageAttributes')
    );
  end if;
  if p_message -> 'MessageSystemAttributes' <> '{}' then
    v_result := format(
      '%s,"MD5OfMessageSystemAttributes":"%s"', v_result,
      trunkline._message_attributes_md5(p_message -> 'MessageSystemAttributes')
    );
  end if;
  return v_result;
end
$$;
