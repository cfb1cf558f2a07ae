-- Raises TQ014 if a body is what a driver makes of a value that was meant to be JSON. Otherwise returns the body.
create or replace function trunkline._refuse_mangled_body(p_body text)
returns text
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_json_type text;
begin
  if p_body = '[object Object]' then
    raise exception 'The message body is [object Object], which a driver makes of an object. Pass JSON.stringify(value).'
      using errcode = 'TQ014';
  end if;
  -- Other binary data is a valid body, even if it starts and ends as JSON does.
  begin
    v_json_type := json_typeof(convert_from(decode(substr(p_body, 3), 'hex'), 'UTF8')::json);
  exception when data_exception or statement_too_complex then
    return p_body;
  end;
  if v_json_type in ('object', 'array') then
    raise exception 'The message body is JSON in hexadecimal, which a driver makes of bytes. Pass a string, such as string(body) in Go.'
      using errcode = 'TQ014';
  end if;
  return p_body;
end
$$;

-- Returns the text body that a SQL caller has passed, unless its driver has mangled it. The functions that the server
-- and the library call do not check this, because SQS accepts such bodies. Inlined.
create or replace function trunkline._require_text_body(p_body text)
returns text
language sql
stable
return case
  when p_body collate "C" = '[object Object]' or starts_with(p_body collate "C", E'\\x')
    then trunkline._refuse_mangled_body(p_body)
  else p_body
end;
