-- Returns whether a text is a number that an attribute of type Number may have: up to 38 digits, and a magnitude below
-- 10^128. It examines the text, because the type numeric has at most 16 383 decimals.
create or replace function trunkline._is_attribute_number(p_text text)
returns boolean
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_mantissa constant text := ltrim(split_part(lower(p_text), 'e', 1), '+-');
  v_exponent constant text := ltrim(split_part(lower(p_text), 'e', 2), '+0');
  v_digits constant text := ltrim(replace(v_mantissa, '.', ''), '0');
begin
  if p_text !~* '^[+-]?([0-9]+[.]?[0-9]*|[.][0-9]+)(e[+-]?[0-9]+)?$' or length(v_digits) > 38 then
    return false;
  end if;
  return case
    when v_digits = '' or v_exponent like '-%' then true
    -- A message holds a million decimals at most, which cannot make up for such an exponent.
    when length(v_exponent) > 7 then false
    -- The number is 0.digits times ten to this power.
    else
      length(v_digits) - length(split_part(v_mantissa, '.', 2)) + coalesce(nullif(v_exponent, ''), '0')::integer <= 128
  end;
end
$$;

-- Raises TQ012 or TQ015 for message attributes that SQS does not accept. Their form is {"name":
-- {"DataType": "String", "StringValue": "value"}}, with "BinaryValue" in base64.
--
-- src/sqs/message-attribute-checks.ts has the same rules for requests over HTTP.
create or replace function trunkline._validate_message_attributes(p_attributes jsonb)
returns void
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_form_hint constant text := 'An attribute value must have the form {"DataType": "String", "StringValue": "value"}.';
  v_name text;
  v_attribute jsonb;
  v_count integer;
  v_type text;
  v_prefix text;
  v_field text;
  v_value text;
  v_reason text;
begin
  if jsonb_typeof(p_attributes) <> 'object' then
    raise exception 'Message attributes must be a JSON object.' using errcode = 'TQ012';
  end if;
  select count(*) into v_count from jsonb_object_keys(p_attributes);
  if v_count > 10 then
    raise exception 'Number of message attributes [%] exceeds the allowed maximum [10].', v_count
      using errcode = 'TQ012';
  end if;

  for v_name, v_attribute in select * from jsonb_each(p_attributes) loop
    if v_attribute ? 'StringListValues' or v_attribute ? 'BinaryListValues' then
      raise exception 'Message attribute list values in SendMessage operation are not supported.'
        using errcode = 'TQ015';
    end if;
    if jsonb_typeof(v_attribute) <> 'object' then
      raise exception 'Message (user) attribute ''%'' must be a JSON object.', v_name
        using errcode = 'TQ012', hint = v_form_hint;
    end if;
    v_type := v_attribute ->> 'DataType';
    v_prefix := substring(v_type from '^(String|Number|Binary)(?:[.]|$)');
    v_field := case when v_prefix = 'Binary' then 'Binary' else 'String' end;
    v_value := v_attribute ->> (v_field || 'Value');
    v_reason := case
      when v_name = '' then 'The request must contain non-empty message (user) attribute names.'
      when octet_length(v_name) > 256 then 'Message (user) attribute name must be shorter than 256 bytes.'
      when v_name ~* '^(aws|amazon)[.]'
        then 'You can''t use message attribute names beginning with ''AWS.'' or ''Amazon''. These strings are reserved for internal use.'
      when v_name like '.%' then 'Message (user) attribute name must not begin with character ''.''.'
      when v_name like '%.' then 'Message (user) attribute name must not end with character ''.''.'
      when v_name like '%..%' then 'Message (user) attribute name must not have successive ''.'' characters.'
      when v_name !~ E'^[A-Za-z0-9_.\\u00c0-\\u017f-]+$' then format(
        'Invalid character in message (user) attribute name ''%s''. It can include alphanumeric characters, hyphens, underscores and periods.',
        v_name
      )
      when v_attribute - 'DataType' - 'StringValue' - 'BinaryValue' <> '{}' then format(
        'Message (user) attribute ''%s'' can only have the fields DataType, StringValue and BinaryValue.', v_name
      )
      -- A value that is not a text could not be read over HTTP.
      when exists (
        select from jsonb_each(v_attribute) as field (name, value) where jsonb_typeof(field.value) <> 'string'
      )
        then format('The fields of message (user) attribute ''%s'' must be strings.', v_name)
      when v_attribute = '{}'
        then format('The message (user) attribute ''%s'' must contain a non-empty message attribute value.', v_name)
      when coalesce(v_type, '') = ''
        then format('The message (user) attribute ''%s'' must contain a non-empty message attribute type.', v_name)
      when v_prefix is null then format(
        'The type of message (user) attribute ''%s'' is invalid. You must use only the following supported type prefixes: Binary, Number, String.',
        v_name
      )
      when length(v_type) > 256 then 'Message (user) attribute type must be shorter than 256 bytes.'
      when trunkline._has_forbidden_characters(v_type)
        then format('Invalid characters found in the type of message (user) attribute ''%s''.', v_name)
      when v_attribute ? 'StringValue' and v_attribute ? 'BinaryValue'
        then format('Message (user) attribute ''%s'' must have a single value.', v_name)
      when v_value is null and (v_attribute ? 'StringValue' or v_attribute ? 'BinaryValue')
        then format(
          'Message (user) attribute ''%s'' with type ''%s'' must use field ''%s''.', v_name, v_prefix, v_field
        )
      when coalesce(v_value, '') = ''
        then format('Message (user) attribute ''%s'' must contain a non-empty value of type ''%s''.', v_name, v_prefix)
      when v_prefix = 'Binary' and v_value !~ '^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$'
        then format('The value of message (user) attribute ''%s'' is not valid base64.', v_name)
      when v_field = 'String' and trunkline._has_forbidden_characters(v_value)
        then format(
          'Value %s for parameter MessageAttribute ''%s'' is invalid. Reason: Invalid characters found.',
          v_value, v_name
        )
      when v_prefix = 'Number' and not trunkline._is_attribute_number(v_value)
        then format('Can''t cast the value of message (user) attribute ''%s'' to a number.', v_name)
      when v_name = 'Trunkline.Priority' and trunkline._read_priority(v_attribute) is null
        then 'The message (user) attribute ''Trunkline.Priority'' must be a Number or String with the value 0, 1 or 2.'
    end;
    if v_reason is not null then
      raise exception using errcode = 'TQ012', message = v_reason,
        constraint = case when coalesce(v_type, '') = '' then 'untyped_message_attribute' else '' end;
    end if;
  end loop;
end
$$;

-- Recognizes a batch of the usual valid attributes: those with ASCII names and type labels. False only means that
-- _validate_message_attributes must decide, which takes many times as long.
--
-- PostgreSQL builds the states of a regular expression anew for each match, which costs more than scanning. So the
-- whole batch is matched at once, and long literals are first replaced by control characters, which JSON never has.
create or replace function trunkline._are_common_attributes(p_attributes jsonb[])
returns boolean
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_text text := replace(replace(replace(
    array_to_string(p_attributes, ''),
    '": {"DataType": "String", "StringValue": "', E'\x01'),
    '": {"DataType": "Number", "StringValue": "', E'\x02'),
    '": {"DataType": "Binary", "BinaryValue": "', E'\x03');
  v_attributes jsonb;
  v_names jsonb;
begin
  -- A match allocates four bytes per character.
  if octet_length(v_text) > 64000000 then
    return false;
  end if;
  -- Types with a label, such as Number.java.lang.Long.
  if strpos(v_text, '{"DataType": "') > 0 then
    v_text := regexp_replace(regexp_replace(regexp_replace(
      v_text,
      '": [{]"DataType": "String[.][A-Za-z0-9_./+-]{1,40}", "StringValue": "', E'\x01', 'g'),
      '": [{]"DataType": "Number[.][A-Za-z0-9_./+-]{1,40}", "StringValue": "', E'\x02', 'g'),
      '": [{]"DataType": "Binary[.][A-Za-z0-9_./+-]{1,40}", "BinaryValue": "', E'\x03', 'g');
  end if;
  if v_text !~ (
    '^[{](?:"(?:[A-Za-z0-9_-][.]?)*[A-Za-z0-9_-]'
    || $re$(?:\u0001(?:[^"\\\u0001-\u0003\ufffe\uffff]|\\["\\nrt])+$re$
    || $re$|\u0002-?[0-9]+(?:[.][0-9]+)?$re$
    || $re$|\u0003(?:[A-Za-z0-9+/]{4})*[A-Za-z0-9+/]{2}(?:==|[A-Za-z0-9+/][A-Za-z0-9+/=]))$re$
    || '"[}](?:, |[}][{]|[}]$))+$'
  ) or v_text ~* $re$"(?:aws|amazon)[.]|\u0002[^"]{39}$re$ then
    return false;
  end if;
  if strpos(v_text, '"Trunkline.Priority') > 0 and v_text ~ $re$"Trunkline[.]Priority(?![\u0001\u0002][012]")$re$ then
    return false;
  end if;
  foreach v_attributes in array p_attributes loop
    -- Anything smaller has no room for eleven attributes or a name of 257 bytes.
    if pg_column_size(v_attributes) > 300 then
      v_names := jsonb_path_query_array(v_attributes, '$.keyvalue().key');
      if jsonb_array_length(v_names) > 10 or pg_column_size(v_names) > 256 then
        return false;
      end if;
    end if;
  end loop;
  return true;
end
$$;

-- Validates the attributes of each message, and returns them as they are stored: null for none.
create or replace function trunkline._normalize_message_attributes(p_attributes jsonb[])
returns jsonb[]
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_given jsonb;
  v_stored jsonb[] := '{}';
begin
  foreach v_given in array p_attributes loop
    -- A null counts as not given, as over HTTP.
    v_given := nullif(nullif(jsonb_strip_nulls(v_given), '{}'), 'null');
    if v_given is not null and not trunkline._are_common_attributes(array[v_given]) then
      perform trunkline._validate_message_attributes(v_given);
    end if;
    v_stored := array_append(v_stored, v_given);
  end loop;
  return v_stored;
end
$$;

-- As _is_usual_body, for the attributes of one message. They count for less than their size as jsonb, provided that
-- the value is not compressed, as the result of _json_value never is.
create or replace function trunkline._are_usual_attributes(p_attributes jsonb, p_body text, p_max_bytes integer)
returns boolean
language sql
stable
return trunkline._are_common_attributes(array[p_attributes])
  and octet_length(p_body) + pg_column_size(p_attributes) <= p_max_bytes;
