-- Revoking send_message also closes send. This raises that error, unless the caller cannot execute send either, and so
-- has come through another role's security definer function.
create or replace function trunkline._refuse_direct_send(p_send regprocedure)
returns void
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  if has_function_privilege(trunkline._session_role(), p_send, 'execute') then
    raise exception 'permission denied for function send_message'
      using errcode = '42501', hint = 'If the role sends only through a security definer function, revoke send as well.';
  end if;
end
$$;

-- Sends one message and returns its ID. Unlike send_message, it returns no set, so RETURNING can call it. It does not
-- call send_message, because that would take a query.
create or replace function trunkline.send(
  queue_name text,
  message_body text,
  delay_seconds double precision default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  message_deduplication_id text default null,
  trace_header text default null
)
returns uuid
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  if not has_function_privilege(
    trunkline._session_role(),
    'trunkline.send_message(text, text, bigint, anycompatible, text, text, text)'::regprocedure,
    'execute'
  ) then
    perform trunkline._refuse_direct_send('trunkline.send(text, text, float8, anycompatible, text, text, text)');
  end if;
  return (trunkline._send_message(
    queue_name, trunkline._require_text_body(message_body), trunkline._whole_seconds(delay_seconds), message_attributes,
    message_group_id, message_deduplication_id, trace_header, p_is_json => false
  )).message_id;
end
$$;

-- The same for json.
create or replace function trunkline.send(
  queue_name text,
  message_body json,
  delay_seconds double precision default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  message_deduplication_id text default null,
  trace_header text default null
)
returns uuid
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  if not has_function_privilege(
    trunkline._session_role(),
    'trunkline.send_message(text, json, bigint, anycompatible, text, text, text)'::regprocedure,
    'execute'
  ) then
    perform trunkline._refuse_direct_send('trunkline.send(text, json, float8, anycompatible, text, text, text)');
  end if;
  return (trunkline._send_message(
    queue_name, trunkline._body_text(message_body), trunkline._whole_seconds(delay_seconds), message_attributes,
    message_group_id, message_deduplication_id, trace_header, p_is_json => true
  )).message_id;
end
$$;

-- The same for jsonb.
create or replace function trunkline.send(
  queue_name text,
  message_body jsonb,
  delay_seconds double precision default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  message_deduplication_id text default null,
  trace_header text default null
)
returns uuid
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  if not has_function_privilege(
    trunkline._session_role(),
    'trunkline.send_message(text, jsonb, bigint, anycompatible, text, text, text)'::regprocedure,
    'execute'
  ) then
    perform trunkline._refuse_direct_send('trunkline.send(text, jsonb, float8, anycompatible, text, text, text)');
  end if;
  return (trunkline._send_message(
    queue_name, trunkline._body_text(message_body), trunkline._whole_seconds(delay_seconds), message_attributes,
    message_group_id, message_deduplication_id, trace_header, p_is_json => true
  )).message_id;
end
$$;
