-- Returns an expression for characters that a message may not have. U+0000 and surrogates are missing here because no
-- text of PostgreSQL can have them. Strict, or else it could not become part of the functions below.
create or replace function trunkline._forbidden_characters()
returns text
language sql
immutable
strict
parallel safe
return E'[\\u0001-\\u0008\\u000b\\u000c\\u000e-\\u001f\\ufffe\\uffff]';

create or replace function trunkline._has_forbidden_characters(p_text text)
returns boolean
language sql
immutable
strict
parallel safe
return p_text ~ trunkline._forbidden_characters();

-- Puts a question mark in place of each forbidden character.
create or replace function trunkline._without_forbidden_characters(p_text text)
returns text
language sql
immutable
strict
parallel safe
return regexp_replace(p_text, trunkline._forbidden_characters(), '?', 'g');

-- Returns whether a text has the form of group, deduplication and attempt ids: 1 to 128 alphanumeric and punctuation
-- characters. A counted repetition in the expression would take fifty times as long.
create or replace function trunkline._is_message_identifier(p_text text)
returns boolean
language sql
immutable
parallel safe
begin atomic
  select length(p_text) between 1 and 128 and p_text !~ '[^!-~]';
end;

-- Single sends skip _accept_messages when this and the next function hold. They must accept nothing that it refuses.
-- A body that _body_text has made of JSON has no forbidden character.
create or replace function trunkline._is_usual_body(p_body text, p_max_bytes integer, p_is_json boolean default false)
returns boolean
language sql
immutable
parallel safe
return octet_length(p_body) between 1 and p_max_bytes
  and (p_is_json or not trunkline._has_forbidden_characters(p_body));

-- Every standard queue allows a delay of 15 minutes.
create or replace function trunkline._are_usual_options(p_delay_seconds bigint, p_group_id text, p_trace_header text)
returns boolean
language sql
immutable
parallel safe
return (
  p_delay_seconds between 0 and 900
  and trunkline._is_message_identifier(p_group_id)
  and p_trace_header <> '' and not trunkline._has_forbidden_characters(p_trace_header)
) is not false;
