-- Returns an error as it is stored, or null if it is empty.
create or replace function trunkline._bounded_error(p_error text)
returns text
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
begin
  return nullif(trunkline._without_forbidden_characters(trunkline._shorten(p_error, 1024)), '');
end
$$;

-- Returns the stack trace for the error that is being stored. The library passes it in a setting, because the public
-- functions cannot gain an argument. It is cleared, so that no later error in the transaction gets it.
create or replace function trunkline._take_stack_trace()
returns text
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_frames constant text := nullif(current_setting('trunkline.stack_trace', true), '');
begin
  if v_frames is null then
    return null;
  end if;
  perform set_config('trunkline.stack_trace', '', true);
  return trunkline._without_forbidden_characters(trunkline._shorten(v_frames, 4096));
end
$$;

-- Returns the error that is stored for the reason of a dead letter. The library passes the lines of its causes like a
-- stack trace, so that they do not become part of the reason.
create or replace function trunkline._take_error_with_causes(p_reason text)
returns text
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_causes constant text := nullif(current_setting('trunkline.error_causes', true), '');
begin
  if v_causes is null then
    return p_reason;
  end if;
  perform set_config('trunkline.error_causes', '', true);
  return trunkline._bounded_error(p_reason || v_causes);
end
$$;

-- Dead letters from earlier releases have only the attribute. It is shortened as by _shorten.
create or replace function trunkline._last_error(p_last_error text, p_attributes jsonb)
returns text
language sql
immutable
parallel safe
return coalesce(p_last_error, case
  when octet_length(chr(128)) = 1
    and ascii(substr(p_attributes -> 'DeadLetterReason' ->> 'StringValue', 1025, 1)) between 128 and 191
  then regexp_replace(
    left(p_attributes -> 'DeadLetterReason' ->> 'StringValue', 1024), E'[\\xc0-\\xff][\\x80-\\xbf]*$', ''
  )
  else left(p_attributes -> 'DeadLetterReason' ->> 'StringValue', 1024)
end);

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
  v_line text collate "C" := split_part(ltrim(p_error collate "C", e' \t\r\n'), e'\n', 1);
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
      || case when v_line like '%responded with %' then $re$(?!(?<=responded with )[1-5]\d\d\M)$re$ else '' end
      -- 17, 2.5s, a3f9 and cus_N3x, but not S3 or utf8.
      || $re$\m(?:\w*[\d_]\w*)?\d\w*(?:[.,]\d\w*)*$re$,
    '#',
    'gi'
  );
  -- This ends on a whole character, as _shorten does.
  if octet_length(chr(128)) = 1 and ascii(substr(v_line, 201, 1)) between 128 and 191 then
    v_line := regexp_replace(left(v_line, 200), E'[\\xc0-\\xff][\\x80-\\xbf]*$', '');
  end if;
  return nullif(rtrim(left(v_line, 200), e' \t\r'), '');
end
$$;

-- Returns the errors of a message, oldest first. Errors from before 0.8.0 have no attempt, and in the archive no time.
create or replace function trunkline._error_history(
  p_earlier_errors jsonb,
  p_last_error text,
  p_last_error_at timestamptz,
  p_last_error_attempt integer
)
returns jsonb
language sql
stable
parallel safe
return case
  when p_last_error is null and p_last_error_at is null then '[]'
  else coalesce(p_earlier_errors, '[]') || jsonb_build_object(
    'attempt', p_last_error_attempt,
    'at', to_char(p_last_error_at at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'),
    'error', p_last_error
  )
end;

-- Returns the earlier_errors of a message that gets p_error as its last error. An error that is recorded twice in one
-- attempt counts once.
create or replace function trunkline._errors_before(p_message trunkline.messages, p_error text)
returns jsonb
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_errors constant jsonb := trunkline._error_history(
    p_message.earlier_errors, p_message.last_error, p_message.last_error_at, p_message.last_error_attempt
  );
begin
  -- A retried job counts its attempts anew, so the number alone does not identify one.
  if p_message.last_error_attempt = p_message.receive_count and p_message.last_error is not distinct from p_error
    and p_message.last_error_at >= p_message.sent_at
  then
    return p_message.earlier_errors;
  end if;
  return case when jsonb_array_length(v_errors) > 4 then v_errors - 0 else nullif(v_errors, '[]') end;
end
$$;
