-- The member match of an erasure's filter. A search for ada@example.com also finds nada@example.com, who is somebody else,
-- and reset-ada@example.com, who may not be. So only the caller can say whether a part of a word counts.

-- Does as _check_message_filter, for a filter that can have the member match.
create or replace function trunkline._check_erasure_filter(p_filter jsonb)
returns void
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline._check_message_filter(p_filter - 'match');
  if p_filter -> 'match' not in ('"words"', '"parts"') or p_filter ? 'match' and not p_filter ? 'text' then
    raise exception 'Value % for parameter match is invalid. Reason: Must be words or parts, in a filter that has text.',
      left((p_filter -> 'match')::text, 100)
      using errcode = 'TQ012';
  end if;
end
$$;

-- Replaces the escapes in what looks like JSON with their characters. Returns null if the encoding lacks one of those.
create or replace function trunkline._without_escapes(p_content text)
returns text
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_text text;
begin
  if strpos(p_content, $s$\$s$) = 0 or p_content !~ e'^\\s*["[{].*[]}"]\\s*$' then
    return p_content;
  end if;
  v_text := trunkline._storable_json(p_content);
  v_text := replace(replace(replace(replace(v_text, $s$\n$s$, e'\n'), $s$\r$s$, e'\r'), $s$\t$s$, e'\t'), $s$\/$s$, '/');
  begin
    return unistr(regexp_replace(v_text, $re$\\(?!u[0-9a-fA-F]{4})$re$, $re$\\\\$re$, 'g'));
  exception when data_exception or feature_not_supported or syntax_error then
    return null;
  end;
end
$$;

-- Returns a regular expression for the text where it is not inside a longer word or, if it has an @, a longer address.
-- It spells out the letters, because [[:alnum:]] depends on the locale.
create or replace function trunkline._whole_word_pattern(p_text text)
returns text
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_letters constant text := 'A-Za-z0-9' || case
    -- SQL_ASCII has only bytes.
    when octet_length(chr(128)) = 1 then $re$\u0080-\u00ff$re$
    -- Chinese and Japanese put no space around a foreign word, so their letters continue only their own words.
    else $re$\u00c0-\u1fff$re$ || case when p_text ~ $re$[\u3040-\ud7ff]$re$ then $re$\u3040-\ud7ff$re$ else '' end
  end;
  v_joiners constant text := case when strpos(p_text, '@') > 0 then $re$._+\-$re$ end;
  -- A URL has escapes of its own, and so has JSON inside JSON or inside an error. These stand for no letter of a word.
  v_escapes constant text := $re$%[0-7][0-9A-Fa-f]|\\[bfnrt]|\\u(?:00[0-3ABab]|[2-9A-Fa-f]..).$re$;
begin
  return concat(
    -- A lookbehind would take quadratic time.
    case when p_text ~ format('^[%s]', v_letters) then concat(
      format('(?:^|[^%s%s]|%s)', v_letters, v_joiners || '''', v_escapes), '[' || v_joiners || ''']*'
    ) end,
    regexp_replace(p_text, '[!-/:-@[-`{-~]', $re$\\\&$re$, 'g'),
    case when p_text ~ format('[%s]$', v_letters) then format('(?!%s[%s])', '[' || v_joiners || ']?', v_letters) end
  );
end
$$;

-- For a message that _matches_filter has found, returns whether the filter's text is in it as a whole word. Unless match
-- is words, it raises TQ012 instead of returning false. p_pattern is the text's _whole_word_pattern.
create or replace function trunkline._has_whole_word(
  p_filter jsonb,
  p_pattern text,
  p_message_id uuid,
  p_body text,
  p_group_id text,
  p_error text
)
returns boolean
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_text constant text := p_filter ->> 'text';
  v_envelope constant jsonb := case when trunkline._is_envelope(p_body) then trunkline._parse_envelope(p_body) end;
  v_content text;
  v_plain text;
  v_may_skip boolean := p_filter @> '{"match": "words"}';
begin
  if v_text in (p_group_id, v_envelope ->> 'MessageId') or p_message_id = trunkline._parse_message_id(v_text) then
    return true;
  end if;
  foreach v_content in array array[coalesce(v_envelope ->> 'Message', p_body), v_envelope ->> 'Subject', p_error] loop
    continue when v_content is null;
    v_plain := trunkline._without_escapes(v_content);
    -- A text with a backslash may be spelled as it is stored.
    if v_plain ~ p_pattern or (v_plain is null or strpos(v_text, $s$\$s$) > 0) and v_content ~ p_pattern then
      return true;
    end if;
    v_may_skip := v_may_skip and (v_plain is not null or strpos(v_content, v_text) > 0);
  end loop;
  if not v_may_skip then
    raise exception 'The % has the text only inside a longer word or address.',
      coalesce('message ' || p_message_id, 'message of a schedule')
      using errcode = 'TQ012', constraint = 'partial_match',
        hint = 'Set the filter''s member match to "words" to leave such messages, or to "parts" to erase them too.';
  end if;
  return false;
end
$$;

-- Does as _matches_filter, but obeys match. It can raise an error, so call it only for the rows that an erasure covers.
create or replace function trunkline._matches_erasure(
  p_filter jsonb,
  p_message_id uuid,
  p_body text,
  p_attributes jsonb,
  p_group_id text,
  p_source_arn text,
  p_last_error text
)
returns boolean
language sql
immutable
return case
  when trunkline._matches_filter(p_filter, p_message_id, p_body, p_attributes, p_group_id, p_source_arn, p_last_error)
    is not true then false
  when p_filter ->> 'text' is null or p_filter ->> 'match' = 'parts' then true
  else trunkline._has_whole_word(
    p_filter, trunkline._whole_word_pattern(p_filter ->> 'text'), p_message_id, p_body, p_group_id,
    trunkline._last_error(p_last_error, p_attributes)
  )
end;
