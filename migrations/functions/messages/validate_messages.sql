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

-- Raises an error for the first message that SQS does not accept. Attributes and sizes are checked separately.
--
-- src/sqs/message-input.ts has the same rules for requests over HTTP, which are checked before they get to the
-- database.
create or replace function trunkline._validate_messages(
  p_is_fifo boolean,
  p_delay_limit_seconds integer,
  p_bodies text[],
  p_delays_seconds bigint[],
  p_group_ids text[],
  p_deduplication_ids text[]
)
returns void
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_message record;
begin
  select given.*, fault.kind as fault
  into v_message
  from unnest(p_bodies, p_delays_seconds, p_group_ids, p_deduplication_ids) with ordinality
    as given (body, delay_seconds, group_id, deduplication_id, ordinality)
  cross join lateral (
    select case
      when coalesce(given.body, '') = '' then 'no body'
      when trunkline._has_forbidden_characters(given.body) then 'characters'
      when p_is_fifo and given.group_id is null then 'no group'
      when not p_is_fifo and given.delay_seconds not between 0 and p_delay_limit_seconds then 'delay'
      when not p_is_fifo and given.deduplication_id is not null then 'not for standard queues'
      when not trunkline._is_message_identifier(given.group_id) then 'group'
      when not trunkline._is_message_identifier(given.deduplication_id) then 'deduplication'
      when p_is_fifo and given.delay_seconds <> 0 then 'not for FIFO queues'
    end as kind
  ) as fault
  where fault.kind is not null
  order by given.ordinality
  limit 1;

  if not found then
    return;
  end if;

  case v_message.fault
    when 'no body' then
      raise exception 'The request must contain the parameter MessageBody.' using errcode = 'TQ013';
    when 'characters' then
      raise exception 'Invalid binary character was found in the message body, the set of allowed characters is #x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF.'
        using errcode = 'TQ014';
    when 'no group' then
      raise exception 'The request must contain the parameter MessageGroupId.' using errcode = 'TQ013';
    when 'delay' then
      raise exception 'Value % for parameter DelaySeconds is invalid. Reason: DelaySeconds must be >= 0 and <= %.',
        v_message.delay_seconds, p_delay_limit_seconds
        using errcode = 'TQ012';
    when 'group' then
      raise exception 'Value % for parameter MessageGroupId is invalid. Reason: MessageGroupId can only include alphanumeric and punctuation characters. 1 to 128 in length.',
        v_message.group_id
        using errcode = 'TQ012';
    when 'not for standard queues' then
      raise exception 'Value % for parameter MessageDeduplicationId is invalid. Reason: The request include parameter that is not valid for this queue type.',
        v_message.deduplication_id
        using errcode = 'TQ012';
    when 'deduplication' then
      raise exception 'Value % for parameter MessageDeduplicationId is invalid. Reason: MessageDeduplicationId can only include alphanumeric and punctuation characters. 1 to 128 in length.',
        v_message.deduplication_id
        using errcode = 'TQ012';
    when 'not for FIFO queues' then
      raise exception 'Value % for parameter DelaySeconds is invalid. Reason: The request include parameter that is not valid for this queue type.',
        v_message.delay_seconds
        using errcode = 'TQ012', hint = 'The messages of a FIFO queue are delayed by its attribute DelaySeconds.';
  end case;
end
$$;

-- Raises TQ012 for a trace header that is empty or has characters that a message may not have.
create or replace function trunkline._validate_trace_headers(p_trace_headers text[])
returns void
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_wrong text;
begin
  select given.header into v_wrong
  from unnest(p_trace_headers) with ordinality as given (header, ordinality)
  where given.header = '' or trunkline._has_forbidden_characters(given.header)
  order by given.ordinality
  limit 1;
  if v_wrong = '' then
    raise exception 'Message system attribute ''AWSTraceHeader'' must contain a non-empty value of type ''String''.'
      using errcode = 'TQ012';
  elsif found then
    raise exception 'Value % for parameter MessageAttribute ''AWSTraceHeader'' is invalid. Reason: Invalid characters found.',
      v_wrong
      using errcode = 'TQ012';
  end if;
end
$$;

-- Returns whether messages that have only a body can take the fast path of a send. Checking them together is faster
-- than one by one. Inlined.
create or replace function trunkline._are_plain_messages(p_queue trunkline.queues, p_bodies text[])
returns boolean
language sql
stable
return not (p_queue).is_fifo
  and not (p_queue).has_noisy_groups
  and '' < all (p_bodies)
  and octet_length(array_to_string(p_bodies, '')) <= (p_queue).maximum_message_size_bytes
  and not trunkline._has_forbidden_characters(array_to_string(p_bodies, ''));
