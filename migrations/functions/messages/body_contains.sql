-- The search filter json. It is like @> of jsonb, except that a number also matches its digits as a string, and the
-- reverse: drivers return a bigint as a string, so the same ID gets into bodies in both forms.

-- Returns why a value cannot be the filter json, or null. Every object contains an empty one, and an unset variable
-- becomes null or an empty string.
create or replace function trunkline._json_filter_problem(p_value jsonb)
returns text
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
begin
  return case
    when jsonb_typeof(p_value) <> 'object' then 'Must be a JSON object.'
    when p_value @? 'strict $.**{33}' or length(p_value::text) > 1024
      then 'Must have at most 1024 characters and 32 levels.'
    when p_value @? $path$strict $.** ? (
      @.type() == "null" || @ == "" || @.type() == "array" && @.size() == 0 || @.type() == "object" && !exists(@.*)
    )$path$ then 'Must have no null, undefined or empty value.'
    when trunkline._has_forbidden_characters(p_value::text) then 'Contains a character that no message can contain.'
  end;
end
$$;

-- Returns the JSON path predicate that @ contains a value.
create or replace function trunkline._containment_predicate(p_value jsonb)
returns text
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_scalar constant text := p_value #>> '{}';
begin
  if jsonb_typeof(p_value) = 'object' then
    return (
      select string_agg(format('exists(@.%s ? (%s))', to_json(key), trunkline._containment_predicate(value)), ' && ')
      from jsonb_each(p_value)
    );
  elsif jsonb_typeof(p_value) = 'array' then
    return (
      select string_agg(format('exists(@[*] ? (%s))', trunkline._containment_predicate(value)), ' && ')
      from jsonb_array_elements(p_value)
    );
  elsif v_scalar ~ '^-?(0|[1-9][0-9]*)([.][0-9]+)?$' then
    return format('@ == %1$s || @ == "%1$s"', v_scalar);
  end if;
  return '@ == ' || p_value::text;
end
$$;

create or replace function trunkline._containment_path(p_value jsonb)
returns jsonpath
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
begin
  return format('strict $ ? (%s)', trunkline._containment_predicate(p_value));
end
$$;

-- Returns whether a body, or the message in its envelope, is a JSON object that contains p_value. p_path is the value's
-- _containment_path, which a caller computes once for all bodies.
--
-- _body_json would miss a body because of one NUL or half an emoji in another member. One that cannot be read at all
-- raises TQ012 if it may match.
create or replace function trunkline._body_contains(p_body text, p_value jsonb, p_path jsonpath, p_message_id uuid)
returns boolean
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_text text := p_body;
begin
  if trunkline._is_envelope(p_body) then
    v_text := coalesce(trunkline._parse_envelope(p_body) ->> 'Message', p_body);
  end if;
  if not starts_with(ltrim(v_text, e' \t\r\n'), '{') then
    return false;
  end if;
  return v_text::jsonb @? p_path;
exception when data_exception or program_limit_exceeded or feature_not_supported then
  -- Half of a surrogate pair counts as a syntax error too.
  if sqlstate = '22P02' and strpos(v_text, e'\\u') = 0 then
    return false;
  end if;
  begin
    return trunkline._storable_json(v_text)::jsonb @? p_path;
  exception
    when invalid_text_representation then
      return false;
    when data_exception or program_limit_exceeded or feature_not_supported then
      if strpos(v_text, e'\\') = 0 and exists (select from jsonb_object_keys(p_value) as name where strpos(v_text, name) = 0) then
        return false;
      end if;
      raise exception 'The % may match, but PostgreSQL cannot read its JSON.',
        coalesce('message ' || p_message_id, 'message of a schedule')
        using errcode = 'TQ012', hint = 'Find it with another filter, and erase it.';
  end;
end
$$;
