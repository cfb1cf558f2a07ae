-- Parses the JSON of a request. jsonb cannot hold NUL or an unpaired surrogate, so each becomes U+0001,
-- which SQS forbids in the same places and with the same errors.
create or replace function trunkline._parse_request(p_request text)
returns jsonb
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_request constant jsonb := trunkline._read_json(regexp_replace(
    replace(coalesce(nullif(p_request, ''), '{}'), E'\\\\', E'\\u005c'),
    $re$\\u0000|\\ud[89ab]..(?!\\ud[c-f])|(?<!\\ud[89ab]..)\\ud[c-f]..$re$, E'\\\\u0001', 'gi'
  ));
begin
  if v_request is null then
    perform trunkline._refuse_request('MalformedInput', 'The request body is not valid JSON.');
  end if;
  return v_request;
end
$$;

-- Reads a value as leniently as src/api/protocol/json-shape.ts: it ignores nulls and unknown members, accepts numbers
-- and booleans as strings, and cuts fractions off. The shape is an example of the value, in which * is any key.
create or replace function trunkline._read_shape(p_value jsonb, p_shape jsonb)
returns jsonb
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_given constant text := jsonb_typeof(p_value);
  v_expected constant text := jsonb_typeof(p_shape);
begin
  if v_given <> v_expected and array[v_given, v_expected] && '{object,array}' then
    perform trunkline._refuse_request('MalformedInput', format('Expected a JSON %s, but found %s.', v_expected, v_given));
  elsif v_expected = 'object' then
    return (
      select coalesce(jsonb_object_agg(key, trunkline._read_shape(value, coalesce(p_shape -> key, p_shape -> '*'))), '{}')
      from jsonb_each(p_value)
      where value <> 'null' and p_shape ?| array[key, '*']
    );
  elsif v_expected = 'array' then
    return (
      select coalesce(jsonb_agg(trunkline._read_shape(value, p_shape -> 0)), '[]')
      from jsonb_array_elements(p_value)
      where value <> 'null'
    );
  elsif v_expected = 'string' then
    return to_jsonb(p_value #>> '{}');
  elsif v_given = 'number' then
    return to_jsonb(trunc(p_value::numeric)::integer);
  end if;
  return to_jsonb((p_value #>> '{}')::integer);
end
$$;

-- Returns the shape of a request, as in src/sqs/shapes/messages.ts.
create or replace function trunkline._request_shape(p_is_batch boolean)
returns jsonb
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_attributes constant jsonb := '{"*": {
    "DataType": "", "StringValue": "", "BinaryValue": "", "StringListValues": [""], "BinaryListValues": [""]
  }}';
  v_message constant jsonb := '{"MessageBody": "", "DelaySeconds": 0, "MessageGroupId": "", "MessageDeduplicationId": ""}'
    || jsonb_build_object('MessageAttributes', v_attributes, 'MessageSystemAttributes', v_attributes);
begin
  return '{"QueueUrl": ""}'
    || case when p_is_batch then jsonb_build_object('Entries', array[v_message || '{"Id": ""}']) else v_message end;
end
$$;

-- Returns whether a message, or each in an array, already has the right types, so that it needs no _read_shape. Inlined.
create or replace function trunkline._has_message_types(p_messages jsonb)
returns boolean
language sql
immutable
return not p_messages @? '$[*] ? (
  @.Id.type() != "string" || @.MessageBody.type() != "string"
  || @.MessageGroupId.type() != "string" || @.MessageDeduplicationId.type() != "string"
  || @.DelaySeconds.type() != "number" || @.DelaySeconds.floor() != @.DelaySeconds
  || @.MessageAttributes.type() != "object" || @.MessageAttributes.*.type() != "object"
  || @.MessageAttributes.*.*.type() != "string"
  || @.MessageSystemAttributes.type() != "object" || @.MessageSystemAttributes.*.type() != "object"
  || @.MessageSystemAttributes.*.*.type() != "string"
)';

-- Returns the messages of a request in the form that the engine takes.
create or replace function trunkline._batch_of_entries(p_entries jsonb[])
returns trunkline.message_batch
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
set plan_cache_mode = force_generic_plan
as $$
begin
  return (
    select trunkline._message_batch(
      array_agg(entry ->> 'MessageBody'),
      p_delays_seconds => array_agg((entry -> 'DelaySeconds')::bigint),
      p_attributes => array_agg(nullif(entry -> 'MessageAttributes', '{}')),
      p_group_ids => array_agg(entry ->> 'MessageGroupId'),
      p_deduplication_ids => array_agg(entry ->> 'MessageDeduplicationId'),
      p_trace_headers => array_agg(entry #>> '{MessageSystemAttributes,AWSTraceHeader,StringValue}')
    )
    from unnest(p_entries) as entry
  );
end
$$;

-- Parses a request, and gives its members the types of its shape.
create or replace function trunkline._read_request(p_request text, p_is_batch boolean)
returns jsonb
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_request jsonb;
begin
  -- A request that has the right types is never printed, so it can skip _read_json and its scan of the whole text.
  begin
    v_request := p_request::jsonb;
  exception when data_exception or program_limit_exceeded or feature_not_supported then
    null;
  end;
  if v_request @@ 'strict $.QueueUrl.type() == "string"' and trunkline._has_message_types(v_request) then
    if not p_is_batch then
      return v_request;
    elsif v_request @@ 'strict !($.Entries[*].type() != "object")'
      and trunkline._has_message_types(v_request -> 'Entries')
    then
      return v_request;
    end if;
  end if;
  return trunkline._read_shape(trunkline._parse_request(p_request), trunkline._request_shape(p_is_batch));
end
$$;
