-- Returns the JSON value of an argument that is text, json or jsonb. Text that is not JSON becomes a JSON string,
-- which no argument accepts. So does the name of any other type: a cast from a type of the caller would run with the
-- rights of the owner.
create or replace function trunkline._json_value(p_value anycompatible)
returns jsonb
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
begin
  if pg_typeof(p_value) = 'jsonb'::regtype then
    return to_jsonb(p_value);
  elsif pg_typeof(p_value) <> all ('{text, character varying, json}'::regtype[]) then
    return to_jsonb(pg_typeof(p_value)::text);
  end if;
  begin
    return p_value::text::jsonb;
  exception when invalid_text_representation
    or untranslatable_character
    or numeric_value_out_of_range
    or program_limit_exceeded
    or statement_too_complex
  then
    return to_jsonb(p_value::text);
  end;
end
$$;

-- Returns the JSON object of an argument; an empty one for null, also that of JSON. Raises TQ012 for any other value.
create or replace function trunkline._require_json_object(p_value anycompatible, p_parameter text)
returns jsonb
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_value constant jsonb := trunkline._json_value(p_value);
begin
  if jsonb_typeof(coalesce(v_value, 'null')) = 'null' then
    return '{}';
  elsif jsonb_typeof(v_value) <> 'object' then
    raise exception 'Value % for parameter % is invalid. Reason: Must be a JSON object.', v_value, p_parameter
      using errcode = 'TQ012';
  end if;
  return v_value;
end
$$;
