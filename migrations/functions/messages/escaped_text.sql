-- Searching for text that JSON spells with escapes, as Python and PHP do. The text becomes a pattern, so no body is
-- parsed, and the planner works out the pattern once for a whole scan.

-- Returns a regular expression for the UTF-16 escape of a code unit, whose digits can have either case.
create or replace function trunkline._unicode_escape_pattern(p_unit integer)
returns text
language sql
immutable
parallel safe
return E'\\\\u' || replace(replace(replace(replace(replace(replace(
  lpad(to_hex(p_unit), 4, '0'), 'a', '[aA]'), 'b', '[bB]'), 'c', '[cC]'), 'd', '[dD]'), 'e', '[eE]'), 'f', '[fF]'
);

-- Returns a regular expression for JSON that contains the text in any spelling. It reads the text as UTF-8, because
-- SQL_ASCII would split a character into bytes.
create or replace function trunkline._spellings_pattern(p_text text)
returns text
language plpgsql
immutable
strict
parallel safe
set search_path = pg_catalog, pg_temp
as $$
declare
  -- A match cannot begin inside an escape, such as at the second of two backslashes.
  v_pattern text := E'^(?:[^\\\\]|\\\\[^u]|\\\\u....)*';
  v_bytes bytea;
  v_code integer;
begin
  for v_bytes in
    select decode(digits[1], 'hex')
    from regexp_matches(encode(convert_to(p_text, 'UTF8'), 'hex'), '[0-7].|[cd].{3}|e.{5}|f.{7}', 'g') as digits
  loop
    v_code := get_byte(v_bytes, 0) & (255 >> length(v_bytes));
    for v_index in 1..length(v_bytes) - 1 loop
      v_code := (v_code << 6) | (get_byte(v_bytes, v_index) & 63);
    end loop;
    v_pattern := v_pattern || '(?:' || concat_ws(
      '|',
      case
        when v_code > 127 then convert_from(v_bytes, 'UTF8')
        when v_code <> ascii(E'\\') then E'\\u' || lpad(to_hex(v_code), 4, '0')
      end,
      E'\\\\' || case v_code
        when 9 then 't' when 10 then 'n' when 13 then 'r' when 34 then '"' when 47 then '/' when 92 then E'\\\\'
      end,
      case
        when v_code < 65536 then trunkline._unicode_escape_pattern(v_code)
        else trunkline._unicode_escape_pattern(55296 + ((v_code - 65536) >> 10))
          || trunkline._unicode_escape_pattern(56320 + (v_code & 1023))
      end
    ) || ')';
  end loop;
  return v_pattern;
end
$$;

-- Returns patterns for `like`, one of which every spelling of the text matches: its longest word as it is, or the start
-- of an escape for one of that word's characters. Encoders do not escape those, so most bodies are ruled out quickly.
create or replace function trunkline._spelling_hints(p_text text)
returns text[]
language plpgsql
immutable
strict
parallel safe
set search_path = pg_catalog, pg_temp
as $$
declare
  v_word constant text := (
    select word from regexp_split_to_table(p_text collate "C", '[^0-9A-Za-z]+') as word order by length(word) desc limit 1
  );
begin
  return ('%' || v_word || '%') || array(
    select distinct E'%\\\\u00' || to_hex(ascii(letter) / 16) || '%' from string_to_table(v_word, null) as letter
  );
end
$$;

-- Returns whether a body looks like JSON, has escapes, and matches a pattern from _spellings_pattern.
create or replace function trunkline._has_escaped_text(p_body text, p_hints text[], p_pattern text)
returns boolean
language sql
immutable
parallel safe
return strpos(p_body, E'\\') > 0 and p_body like any (p_hints) and p_body ~ p_pattern
  and p_body ~ E'^\\s*["[{].*[]}"]\\s*$';
