-- Searching inside the envelope that a topic wraps around a message.

-- Recognizes an envelope by its first bytes, which are the same on AWS. src/admin/envelope.ts does likewise.
create or replace function trunkline._is_envelope(p_body text)
returns boolean
language sql
immutable
parallel safe
return starts_with(p_body, E'{\n  "Type" : "Notification",');

-- Returns text as it appears inside a JSON string.
create or replace function trunkline._json_escaped(p_text text)
returns text
language plpgsql
immutable
strict
parallel safe
set search_path = pg_catalog, pg_temp
as $$
begin
  return left(substr(to_json(p_text)::text, 2), -1);
end
$$;

-- Parses a body that begins like an envelope. Returns null if it is malformed, and is therefore shown as stored.
create or replace function trunkline._parse_envelope(p_body text)
returns jsonb
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_envelope constant jsonb := trunkline._body_json(p_body);
begin
  return case
    when jsonb_typeof(v_envelope -> 'Message') = 'string' and jsonb_typeof(v_envelope -> 'TopicArn') = 'string'
      then v_envelope
  end;
end
$$;

-- Returns whether the body is an envelope that must be parsed to rule the text out. An envelope that was imported from
-- elsewhere can have escapes that _json_escaped does not write.
create or replace function trunkline._envelope_may_contain(p_body text, p_text text)
returns boolean
language sql
immutable
parallel safe
return trunkline._is_envelope(p_body)
  and (
    strpos(p_body, p_text) > 0
    or trunkline._json_escaped(p_text) <> p_text and (
      strpos(p_body, trunkline._json_escaped(p_text)) > 0
      -- The envelope escapes the escapes of a message in JSON.
      or strpos(p_body, trunkline._json_escaped(trunkline._json_escaped(p_text))) > 0
    )
    or strpos(p_body, E'\\u') > 0
    or strpos(p_body, E'\\/') > 0
  );

-- Returns whether the text is part of the published message or subject, or is the whole ID that the publisher got. The
-- rest of an envelope is hidden from users, and its IDs and times would match numbers by chance. The last two
-- arguments are those of _has_escaped_text.
create or replace function trunkline._envelope_contains(p_body text, p_text text, p_hints text[], p_pattern text)
returns boolean
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_envelope constant jsonb := trunkline._parse_envelope(p_body);
begin
  if v_envelope is null then
    return strpos(p_body, p_text) > 0;
  end if;
  return strpos(v_envelope ->> 'Message', p_text) > 0
    or trunkline._has_escaped_text(v_envelope ->> 'Message', p_hints, p_pattern)
    or strpos(v_envelope ->> 'Subject', p_text) > 0
    or v_envelope ->> 'MessageId' = p_text;
end
$$;

-- Returns whether an envelope has a message attribute, given as name or name=value.
create or replace function trunkline._envelope_has_attribute(p_body text, p_attribute text)
returns boolean
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_name constant text := split_part(p_attribute, '=', 1);
  v_value constant text := substring(p_attribute from '=(.*)');
  v_found jsonb;
begin
  if trunkline._envelope_may_contain(p_body, coalesce(v_value, v_name)) then
    v_found := trunkline._parse_envelope(p_body) -> 'MessageAttributes' -> v_name;
  end if;
  return v_found is not null and (v_value is null or v_value = v_found ->> 'Value');
end
$$;
