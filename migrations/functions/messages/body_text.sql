-- Returns U+FFFE or U+FFFF. They are written as bytes, because a SQL_ASCII database rejects Unicode escapes. A return
-- body would store the characters themselves, which most encodings of a dump lack. The planner evaluates the call.
create or replace function trunkline._noncharacter(p_code text)
returns text
language plpgsql
immutable
parallel safe
set search_path = pg_catalog, pg_temp
as $$
begin
  return case p_code when 'fffe' then E'\xef\xbf\xbe' when 'ffff' then E'\xef\xbf\xbf' end;
end
$$;

-- The encoding of a database never changes, so the planner may evaluate the call.
create or replace function trunkline._is_sql_ascii()
returns boolean
language sql
immutable
parallel safe
return getdatabaseencoding() = 'SQL_ASCII';

-- JSON escapes every character that SQS forbids, except U+FFFE and U+FFFF. A SQL_ASCII database accepts those two in a
-- body, and could not read their escapes.
create or replace function trunkline._escape_noncharacters(p_json text)
returns text
language sql
stable
return case
  when trunkline._is_sql_ascii() then p_json
  else replace(
    replace(p_json, trunkline._noncharacter('fffe'), E'\\ufffe'), trunkline._noncharacter('ffff'), E'\\uffff'
  )
end;

create or replace function trunkline._escape_noncharacters(p_json text[])
returns text[]
language plpgsql
stable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_all constant text := array_to_string(p_json, '');
begin
  -- One search costs less than one for each element.
  if trunkline._escape_noncharacters(v_all) = v_all then
    return p_json;
  end if;
  return array(select trunkline._escape_noncharacters(unnest(p_json)));
end
$$;

-- Returns the text to store for a body, or for an array of bodies. The overload is chosen and inlined when the caller is
-- planned, so text costs nothing.
create or replace function trunkline._body_text(p_body text)
returns text
language sql
stable
return p_body;

create or replace function trunkline._body_text(p_body json)
returns text
language sql
stable
return trunkline._escape_noncharacters(p_body::text);

create or replace function trunkline._body_text(p_body jsonb)
returns text
language sql
stable
return trunkline._escape_noncharacters(p_body::text);

create or replace function trunkline._body_text(p_bodies text[])
returns text[]
language sql
stable
return p_bodies;

create or replace function trunkline._body_text(p_bodies json[])
returns text[]
language sql
stable
return trunkline._escape_noncharacters(p_bodies::text[]);

create or replace function trunkline._body_text(p_bodies jsonb[])
returns text[]
language sql
stable
return trunkline._escape_noncharacters(p_bodies::text[]);
