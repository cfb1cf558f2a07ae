-- Overloads for SQL written before 0.1.0. deprecated_text keeps them from making a current call ambiguous. That works
-- only where both overloads have types of the same category in every position, so receive_message and
-- change_message_visibility cannot accept an interval.

-- Rounds away from zero, so that a negative fraction is still out of range.
create or replace function trunkline._interval_seconds(p_intervals interval[])
returns bigint[]
language sql
immutable
strict
return array(
  select (sign(seconds) * least(ceil(abs(seconds)), 2147483647))::bigint
  from unnest(p_intervals) with ordinality as given (duration, ordinality)
  cross join extract(epoch from given.duration) as seconds
  order by given.ordinality
);

-- Chosen by `delay =>`. The arguments before it mirror those of the current function.
create or replace function trunkline.send_message(
  queue_name trunkline.deprecated_text,
  message_body text,
  delay_seconds bigint default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  message_deduplication_id text default null,
  trace_header text default null,
  delay interval default null
)
returns table (message_id uuid, sequence_number text, md5_of_message_body text, md5_of_message_attributes text)
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_attributes constant jsonb := trunkline._json_value(message_attributes);
begin
  if delay is not null and delay_seconds is not null then
    raise exception 'Specify either delay_seconds or delay, not both.' using errcode = 'TQ012';
  end if;
  select sent.message_id, sent.sequence_number
  into message_id, sequence_number
  from trunkline.send_message(
    queue_name::text, message_body, coalesce(delay_seconds, (trunkline._interval_seconds(array[delay]))[1]),
    v_attributes, message_group_id, message_deduplication_id, trace_header
  ) as sent;
  md5_of_message_body := md5(message_body);
  md5_of_message_attributes := trunkline._message_attributes_md5(v_attributes);
  return next;
end
$$;

create or replace function trunkline.send_message_batch(
  queue_name trunkline.deprecated_text,
  message_bodies anycompatiblearray,
  delays interval[],
  message_attributes jsonb[] default null,
  message_group_ids text[] default null,
  message_deduplication_ids text[] default null,
  trace_headers text[] default null
)
returns table (
  entry bigint,
  message_id uuid,
  sequence_number text,
  md5_of_message_body text,
  md5_of_message_attributes text
)
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
set plan_cache_mode = force_generic_plan
as $$
begin
  -- concat() and not a cast: a cast from a caller's own type would run with the owner's privileges.
  return query
  select
    sent.ordinality, sent.message_id, sent.sequence_number, md5(trunkline._escape_noncharacters(concat(sent.body))),
    trunkline._message_attributes_md5(sent.attributes)
  from rows from (
    trunkline.send_message_batch(
      queue_name::text, message_bodies, trunkline._interval_seconds(delays), message_attributes, message_group_ids,
      message_deduplication_ids, trace_headers
    ),
    unnest(message_bodies),
    unnest(message_attributes)
  ) with ordinality as sent (message_id, sequence_number, body, attributes, ordinality)
  where sent.message_id is not null;
end
$$;

create or replace function trunkline.change_message_visibility_batch(
  queue_name trunkline.deprecated_text,
  receipt_handles text[],
  visibility_timeouts interval[]
)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline.change_message_visibility_batch(
    queue_name::text, receipt_handles, trunkline._interval_seconds(visibility_timeouts)
  );
end
$$;
