-- Returns an error as it is stored, or null if it is empty.
create or replace function trunkline._bounded_error(p_error text)
returns text
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
begin
  return nullif(trunkline._without_forbidden_characters(left(p_error, 1024)), '');
end
$$;

-- Dead letters from earlier releases have only the attribute.
create or replace function trunkline._last_error(p_last_error text, p_attributes jsonb)
returns text
language sql
immutable
parallel safe
return coalesce(p_last_error, left(p_attributes -> 'DeadLetterReason' ->> 'StringValue', 1024));

-- Returns what similar errors have in common: the first line, with # in place of each value that varies by message.
-- Separate, guarded patterns are several times faster than a single one.
create or replace function trunkline._failure_reason(p_error text)
returns text
language plpgsql
immutable
strict
parallel safe
set search_path = pg_catalog, pg_temp
as $$
declare
  v_line text collate "C" := split_part(ltrim(p_error, e' \t\r\n'), e'\n', 1);
begin
  -- The first line of indented JSON, such as a validation error, says nothing.
  if right(rtrim(v_line, e' \r'), 1) in ('[', '{') then
    v_line := ltrim(regexp_replace(p_error collate "C", $re$\s+$re$, ' ', 'g'));
  end if;
  if v_line like '%-____-%' then
    v_line := regexp_replace(v_line, $re$[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$re$, '#', 'gi');
  end if;
  if v_line like '%@%' then
    v_line := regexp_replace(v_line, $re$[\w.+-]+@[\w.-]*\w$re$, '#', 'g');
  end if;
  v_line := regexp_replace(
    v_line,
    -- Status codes stay, since 404 and 503 are different problems.
    case when lower(v_line) like any ('{%http%,%stat%}') then '(?<!(?:http|status(?: ?code)?|sqlstate)[ :=]+)' else '' end
      -- 17, 2.5s, a3f9 and cus_N3x, but not S3 or utf8.
      || $re$\m(?:\w*[\d_]\w*)?\d\w*(?:[.,]\d\w*)*$re$,
    '#',
    'gi'
  );
  return nullif(rtrim(left(v_line, 200), e' \t\r'), '');
end
$$;
