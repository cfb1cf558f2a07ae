-- Returns what the nonces of one receive have in common: 8 random bytes.
create or replace function trunkline._receipt_nonce_seed()
returns bytea
language sql
volatile
parallel safe
return substring(uuid_send(gen_random_uuid()) for 8);

-- Returns 3 bytes that tell a message from one that gets the same id after a failover or a restore. A standard receive
-- puts them at the end of its seed. The bit that is always set is never set in a random seed, where it belongs to the
-- UUID's version.
create or replace function trunkline._message_mark(p_message_id uuid)
returns bytea
language sql
immutable
strict
parallel safe
return substring(int4send(uuid_hash(p_message_id) | 32768) from 2);

-- Returns whether a nonce has the mark of this message, or has none, like those issued before 0.7.0.
create or replace function trunkline._may_be_nonce_of(p_nonce bytea, p_message_id uuid)
returns boolean
language sql
immutable
parallel safe
return get_byte(p_nonce, 6) < 128 or substring(p_nonce from 6 for 3) = trunkline._message_mark(p_message_id);

-- Returns the nonce that a receive gives to one of its messages. It tells both the receive and the message, and nobody
-- without the key of the queue can make it.
create or replace function trunkline._receipt_nonce(p_key bytea, p_seed bytea, p_id bigint)
returns bytea
language sql
immutable
strict
parallel safe
begin atomic
  select p_seed || substring(sha256(p_key || p_seed || int8send(p_id)) for 8);
end;

-- Returns whether a receive has made this nonce for this message. Those who compare it with the stored nonce need not
-- ask.
create or replace function trunkline._is_receipt_nonce(p_key bytea, p_id bigint, p_nonce bytea)
returns boolean
language sql
immutable
strict
parallel safe
begin atomic
  select p_nonce = trunkline._receipt_nonce(p_key, substring(p_nonce for 8), p_id);
end;

-- Returns the receipt handle of one receive of one message: its nonce and its id as in trunkline.messages, which are 24
-- bytes, and 32 characters in base64.
create or replace function trunkline._receipt_handle(p_id bigint, p_nonce bytea)
returns text
language sql
immutable
strict
parallel safe
begin atomic
  select encode(p_nonce || int8send(p_id), 'base64');
end;

-- Decodes a receipt handle, or returns null for a text that has another form. decode() raises an error for malformed
-- base64, so the characters are checked unless p_is_base64 vouches for them.
create or replace function trunkline._receipt_payload(p_handle text, p_is_base64 boolean)
returns bytea
language sql
immutable
parallel safe
return case
  when octet_length(p_handle) = 32 and (p_is_base64 or p_handle !~ '[^A-Za-z0-9+/]') then decode(p_handle, 'base64')
end;

-- Nearly always all handles are well formed, and all together are checked faster than one by one.
create or replace function trunkline._are_base64(p_handles text[])
returns boolean
language sql
stable
parallel safe
return array_to_string(p_handles, '') !~ '[^A-Za-z0-9+/]';

-- Returns the id of the message in a decoded receipt handle. In quotes, bit takes any length, which saves a cast.
create or replace function trunkline._payload_message_id(p_payload bytea)
returns bigint
language sql
immutable
strict
parallel safe
return ('x' || encode(substring(p_payload from 17), 'hex'))::"bit"::bigint;

-- Returns the id of the message of a receipt handle; null for a text that has another form.
create or replace function trunkline._receipt_message_id(p_handle text)
returns bigint
language sql
immutable
parallel safe
return trunkline._payload_message_id(trunkline._receipt_payload(p_handle, false));

-- Returns that id for each receipt handle, with fewer steps than _read_receipt_handles. Inlined.
create or replace function trunkline._receipt_message_ids(p_handles text[])
returns table (id bigint)
language sql
immutable
parallel safe
begin atomic
  select trunkline._payload_message_id(trunkline._receipt_payload(handle, (select trunkline._are_base64(p_handles))))
  from unnest(p_handles) as handle;
end;

-- Returns the id of the message and the nonce of each receipt handle, in order; nulls for a text that has another form.
-- A text of this form may still be made up or a handle of another queue, which _is_receipt_nonce tells. Becomes part of
-- the statement that calls it, so it has no settings of its own.
create or replace function trunkline._read_receipt_handles(p_handles text[])
returns table (ordinality bigint, id bigint, nonce bytea)
language sql
immutable
parallel safe
begin atomic
  select
    handle.ordinality,
    trunkline._payload_message_id(decoded.payload),
    substring(decoded.payload for 16)
  from unnest(p_handles) with ordinality as handle (text, ordinality)
  -- `offset 0` keeps the planner from evaluating this at every use.
  cross join lateral (
    select trunkline._receipt_payload(handle.text, (select trunkline._are_base64(p_handles))) as payload
    offset 0
  ) as decoded
  order by handle.ordinality;
end;

create or replace function trunkline._raise_invalid_receipt_handle(p_receipt_handle text)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_message constant text := format('The input receipt handle "%s" is not a valid receipt handle.', p_receipt_handle);
begin
  if p_receipt_handle is null then
    raise exception 'The request must contain the parameter ReceiptHandle.' using errcode = 'TQ013';
  elsif p_receipt_handle ~* '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$' then
    raise exception using errcode = 'TQ007', message = v_message,
      hint = 'This is a message ID. Pass the receipt handle that the receive returned.';
  end if;
  raise exception using errcode = 'TQ007', message = v_message;
end
$$;
